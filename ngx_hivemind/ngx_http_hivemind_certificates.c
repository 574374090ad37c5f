#include "ngx_hivemind/ngx_http_hivemind_certificates.h"

#include "ngx_hivemind/ngx_hivemind.h"

#include <hivemind/system.h>

#if (NGX_HTTP_SSL)

#include "ngx_hivemind/https/certificate.h"

/* This worker's cache of parsed certificates, by site hash. Parsing takes a third as long as a
 * handshake. */
static struct cached_certificate {
    /* Generation of the table when the entry was loaded; 0: the entry is empty. */
    uint64_t generation;
    hm_ms until; /* Unix time at which the choice must be reevaluated */
    struct hm_route_key site;
    struct hm_certificate certificate; /* all zero: the cluster has none for this site */
} loaded[256];

/* The fallback certificate, for clients without SNI and sites without a certificate. The master
 * creates it, so all workers share it. */
static struct hm_certificate fallback;

static const struct hm_certificate *find_certificate(const char *name, ngx_log_t *log)
{
    struct hm_route_key site;
    struct hm_bytes requested = hm_bytes_of_text(name ? name : "");
    /* Strip a final dot, as nginx does with the host name. */
    if (requested.size && name[requested.size - 1] == '.') {
        requested.size--;
    }
    if (requested.size == 0 || !hm_route_key_set(&site, HM_ROUTE_CERTIFICATE, requested)) {
        return &fallback;
    }
    uint64_t generation = hm_table_details(&ngx_hivemind_certificates).generation + 1;
    struct cached_certificate *slot = &loaded[site.hash % HM_COUNT(loaded)];
    hm_ms now = hm_wall_ms();
    if (slot->generation != generation || now >= slot->until || slot->site.size != site.size ||
        ngx_memcmp(slot->site.name, site.name, site.size) != 0) {
        HM_LOCAL_KEY(text);
        HM_LOCAL(hm_buf, why);
        hm_certificate_fini(&slot->certificate);
        slot->generation = generation;
        slot->site = site;
        hm_ms until = hm_certificate_choose(&ngx_hivemind_certificates, requested, &text);
        slot->until = until > now ? until : HM_NEVER;
        if (until && hm_certificate_read(hm_buf_view(&text), &slot->certificate, &why) != HM_OK) {
            ngx_log_error(NGX_LOG_ERR, log, 0,
                          "hivemind: cannot load the certificate for \"%s\": %*s", name, why.size,
                          why.data);
        }
    }
    return slot->certificate.leaf ? &slot->certificate : &fallback;
}

/* Replaces nginx's certificate callback, which would parse a certificate in every handshake, and
 * logs the key on failure. */
static int set_certificate(ngx_ssl_conn_t *ssl, void *data)
{
    const ngx_connection_t *c = ngx_ssl_get_connection(ssl);
    const struct hm_certificate *found =
        find_certificate(SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name), c->log);
    SSL_certs_clear(ssl);
    return SSL_use_certificate(ssl, found->leaf) == 1 && SSL_set1_chain(ssl, found->chain) == 1 &&
           SSL_use_PrivateKey(ssl, found->key) == 1;
}

ngx_int_t ngx_http_hivemind_follow_certificates(ngx_conf_t *cf,
                                                const ngx_http_core_srv_conf_t *server)
{
    const ngx_http_ssl_srv_conf_t *ssl =
        ngx_http_get_module_srv_conf(server->ctx, ngx_http_ssl_module);
    const ngx_str_t *first = ssl->certificates ? ssl->certificates->elts : NULL;
    if (ssl->ssl.ctx == NULL || first == NULL || ssl->certificates->nelts != 1 ||
        ngx_strcmp(first->data, "$hivemind_certificate") != 0) {
        return NGX_OK;
    }
    if (fallback.leaf == NULL && !hm_certificate_make(&fallback)) {
        ngx_conf_log_error(NGX_LOG_EMERG, cf, 0,
                           "hivemind: cannot generate the self-signed fallback certificate");
        return NGX_ERROR;
    }
    ngx_hivemind_need_block(cf);
    ngx_hivemind_conf_of(cf->cycle)->has_certificates = true;
    SSL_CTX_set_cert_cb(ssl->ssl.ctx, set_certificate, NULL);
    return NGX_OK;
}

#endif
