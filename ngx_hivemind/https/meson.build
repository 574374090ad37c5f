# The part of the certificate code that runs in the nginx node. The files that include nginx's headers are listed in
# ../meson.build, and the command `hivemind https` and the HTTP routes in modules/nginx/meson.build.
order_certificate = custom_target('order_certificate', input: 'order_certificate.sh', output: 'order_certificate.h',
  capture: true, command: [embed_file, '@INPUT@'])
https_node_sources = [order_certificate, files('certificate_orders.c', 'certificate_records.c', 'certificate_state.c')]
