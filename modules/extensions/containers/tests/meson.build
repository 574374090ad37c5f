unit_tests += [
  ['container_announcements', [files('test_container_announcements.c', '../announcements.c'), module_fixture],
   [modules]],
]
