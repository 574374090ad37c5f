plugin = {
  'sources': files('acl.c'),
}
