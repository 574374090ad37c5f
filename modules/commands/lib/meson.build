# The libraries of the commands that set up and examine a machine. hooks/ has only a header.
subdir('installed_software')
subdir('diagnosis')
subdir('installer')
