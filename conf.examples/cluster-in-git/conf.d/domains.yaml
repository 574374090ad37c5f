# Every DNS server must have the same list.
dns:
  vhosts_allow: [corp.internal, example.com]
