module = {
  'sources': files('names.c') + names_sources,
}
