/* Stubs for the GnuTLS symbols that Debian's libmicrohttpd.a needs. GnuTLS cannot be linked
 * statically, because some of its dependencies have no archive. The http role leaves TLS to
 * nginx (docs/how-to/web-ui-and-http-api.md), so only the first two stubs are ever called. */
#include <stdlib.h>

int gnutls_global_init(void);
void gnutls_global_deinit(void);
void hm_no_tls(void);

int gnutls_global_init(void)
{
    return 0;
}

void gnutls_global_deinit(void)
{
}

void hm_no_tls(void)
{
    abort();
}

#define NEVER_CALLED(name) void name(void) __attribute__((alias("hm_no_tls")))
NEVER_CALLED(gnutls_alpn_set_protocols);
NEVER_CALLED(gnutls_bye);
NEVER_CALLED(gnutls_certificate_allocate_credentials);
NEVER_CALLED(gnutls_certificate_free_credentials);
NEVER_CALLED(gnutls_certificate_server_set_request);
NEVER_CALLED(gnutls_certificate_set_dh_params);
NEVER_CALLED(gnutls_certificate_set_retrieve_function2);
NEVER_CALLED(gnutls_certificate_set_retrieve_function3);
NEVER_CALLED(gnutls_certificate_set_x509_key_mem);
NEVER_CALLED(gnutls_certificate_set_x509_key_mem2);
NEVER_CALLED(gnutls_certificate_set_x509_trust_mem);
NEVER_CALLED(gnutls_cipher_get);
NEVER_CALLED(gnutls_credentials_set);
NEVER_CALLED(gnutls_deinit);
NEVER_CALLED(gnutls_dh_params_deinit);
NEVER_CALLED(gnutls_dh_params_import_pkcs3);
NEVER_CALLED(gnutls_dh_params_init);
NEVER_CALLED(gnutls_handshake);
NEVER_CALLED(gnutls_init);
NEVER_CALLED(gnutls_malloc);
NEVER_CALLED(gnutls_priority_deinit);
NEVER_CALLED(gnutls_priority_init);
NEVER_CALLED(gnutls_priority_set);
NEVER_CALLED(gnutls_protocol_get_version);
NEVER_CALLED(gnutls_psk_allocate_server_credentials);
NEVER_CALLED(gnutls_psk_free_server_credentials);
NEVER_CALLED(gnutls_psk_set_server_credentials_function);
NEVER_CALLED(gnutls_record_check_pending);
NEVER_CALLED(gnutls_record_get_direction);
NEVER_CALLED(gnutls_record_recv);
NEVER_CALLED(gnutls_record_send);
NEVER_CALLED(gnutls_session_get_ptr);
NEVER_CALLED(gnutls_session_set_ptr);
NEVER_CALLED(gnutls_strerror);
NEVER_CALLED(gnutls_transport_set_int2);
