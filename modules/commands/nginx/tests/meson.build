unit_tests += [
  ['declaration_check', files('test_declaration_check.c', '../declaration_check.c', '../site_reader.c'), [state, conf, jansson]],
]
