# The certificate code of the node process. certificate.c and certificate_signing.c use the OpenSSL of a particular
# nginx, so they are compiled together with the adapter.
nginx_https_lib = static_library('hm_ngx_https',
  'certificate_expiry.c', 'certificate_orders.c', 'certificate_records.c', 'certificate_state.c', 'issuer_record.c',
  'order_slots.c', 'private_ca.c', 'private_ca_requests.c', 'private_eviction.c', 'private_orders.c',
  dependencies: [ngx_table, io, jansson, role_support], build_by_default: false)
