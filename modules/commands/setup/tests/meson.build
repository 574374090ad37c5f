archive_sources = files('../backup/machine_archive.c', '../backup/tar_reader.c')
unit_tests += [
  ['machine_archive', [files('test_machine_archive.c', '../backup/archive_installer.c'), archive_sources], [crypto, io, machine, sodium]],
]
fuzzers += [['machine_archive', [files('fuzz_machine_archive.c'), archive_sources], [crypto, sodium]]]
