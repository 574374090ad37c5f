# The libraries that the modules and the commands share, lowest layer first. hooks/ has only a header.
subdir('output')
subdir('instance_changes')
subdir('client')
subdir('problems')
subdir('probes')
subdir('installed_software')
subdir('diagnosis')
subdir('installer')
