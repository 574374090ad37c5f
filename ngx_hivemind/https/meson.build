# The certificate code of the node process. certificate.c uses the OpenSSL of a particular nginx, so it is compiled
# together with the adapter.
order_certificate = custom_target('order_certificate', input: 'order_certificate.sh', output: 'order_certificate.h',
  capture: true, command: [embed_file, '@INPUT@'])
nginx_https_lib = static_library('hm_ngx_https', order_certificate,
  'certificate_orders.c', 'certificate_records.c', 'certificate_state.c',
  dependencies: [ngx_table, io, jansson, role_support], build_by_default: false)
