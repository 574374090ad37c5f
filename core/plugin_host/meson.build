# What a program needs to load plugins and to run their commands, lowest layer first.
subdir('loading')
subdir('output')
subdir('command_line')
