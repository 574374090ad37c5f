# The programs and the library that embed the core. The other folders of the core and the adapters use none of them.
subdir('hivemind')
subdir('lite')
subdir('libhivemind')
