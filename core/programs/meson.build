# The lite client and the library, which embed parts of the core. The other folders of the core and the adapters use none of them.
subdir('lite')
subdir('libhivemind')
