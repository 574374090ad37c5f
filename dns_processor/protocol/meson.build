# The requests to role dns, for the DNS server and its clients.
dns_protocol_lib = static_library('hm_dns_protocol', 'messages.c', dependencies: module_headers)
dns_protocol = declare_dependency(link_with: dns_protocol_lib)
