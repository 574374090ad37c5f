system_tests += [
  {'name': 'node_keys', 'script': files('test_node_keys.py'), 'priority': 1},
  {'name': 'disk_images', 'script': files('test_disk_images.py')},
  {'name': 'role_removal', 'script': files('test_role_removal.py')},
  {'name': 'admission', 'script': files('test_admission.py')},
  {'name': 'root_key', 'script': files('test_root_key.py')},
  {'name': 'hostile', 'script': files('test_hostile.py')},
  {'name': 'forged_datagrams', 'script': files('test_forged_datagrams.py')},
  {'name': 'forged_answers', 'script': files('test_forged_answers.py')},
  {'name': 'compromised_roles', 'script': files('test_compromised_roles.py'), 'priority': 1},
  {'name': 'token', 'script': files('test_token.py')},
  {'name': 'new_secrets', 'script': files('test_new_secrets.py'), 'suite': 'full'},
]

if nginx_module
  system_tests += [
    {'name': 'forgeries', 'script': files('forgeries.py'), 'args': [ngx_hivemind], 'suite': 'plain_full',
     'timeout': 600},
  ]
endif
