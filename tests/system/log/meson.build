# Simulates a power cut. The library is preloaded, so it must not load the sanitizers' libraries before the program does.
shared_library('power', '../power.c', name_prefix: '', dependencies: threads, override_options: ['b_sanitize=none'])
