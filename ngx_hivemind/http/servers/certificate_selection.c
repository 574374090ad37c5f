#include "ngx_hivemind/http/servers/certificate_selection.h"

#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/process/configuration.h"
#include "ngx_hivemind/process/shared_memory.h"

#include <hivemind/system.h>

#if (NGX_HTTP_SSL)

#include "ngx_hivemind/https/certificate.h"

/* OpenSSL's default. One ticket is enough, because a client that resumes a session gets the next
 * ticket. */
static constexpr size_t DEFAULT_TICKET_COUNT = 2;

/* More than a cluster can have, so only replaced and removed certificates are evicted. */
#define CACHED_CERTIFICATES_MAX 1024u

/* This worker's parsed certificates. Parsing takes longer than a handshake. The key is the text,
 * because a wildcard certificate serves any number of names. */
static struct {
    struct cached_certificate {
        uint64_t hash;
        uint64_t last_use;                 /* a value of `use_count` */
        struct hm_buf text;                /* includes the private key */
        uint64_t until_ms;                 /* see hm_certificate_details */
        bool is_parsed;                    /* a handshake has needed `certificate` */
        struct hm_certificate certificate; /* all zero: the text is invalid */
    } entries[CACHED_CERTIFICATES_MAX];
    size_t count;
    uint64_t use_count;
    struct cached_certificate *last; /* the entry that was used last, or NULL */
} cache;

/* The fallback certificate, for clients without SNI and sites without a certificate. The master
 * creates it, so all workers share it. */
static struct hm_certificate fallback;

/* Returns an empty entry. If the cache is full, evicts the least recently used certificate. */
static struct cached_certificate *allocate_entry(void)
{
    if (cache.count < CACHED_CERTIFICATES_MAX) {
        return &cache.entries[cache.count++];
    }
    struct cached_certificate *oldest = cache.entries;
    HM_EACH(cache.entries, cache.count, entry) {
        if (entry->last_use < oldest->last_use) {
            oldest = entry;
        }
    }
    hm_certificate_wipe(&oldest->text);
    hm_certificate_fini(&oldest->certificate);
    *oldest = (struct cached_certificate){0};
    return oldest;
}

/* The result is valid until the next call. */
static struct cached_certificate *obtain_entry(struct hm_bytes text)
{
    if (cache.last && hm_bytes_equal(hm_buf_view(&cache.last->text), text)) {
        return cache.last;
    }
    uint64_t hash = hm_hash(0, text);
    struct cached_certificate *found =
        HM_FIND(cache.entries, cache.count, entry,
                entry->hash == hash && hm_bytes_equal(hm_buf_view(&entry->text), text));
    if (!found) {
        struct hm_certificate_details details;
        found = allocate_entry();
        found->hash = hash;
        found->until_ms = hm_certificate_details(text, &details);
        hm_buf_set(&found->text, text);
    }
    found->last_use = ++cache.use_count;
    cache.last = found;
    return found;
}

static uint64_t read_cached_expiry(struct hm_bytes text)
{
    return obtain_entry(text)->until_ms;
}

/* See hm_certificate_choose. */
static uint64_t choose_certificate(struct hm_bytes site, struct hm_buf *text)
{
    return hm_certificate_choose_with(&ngx_hivemind_certificates, site, text, read_cached_expiry);
}

/* Returns NULL if the text is invalid. The result is valid until the next use of the cache. */
static const struct hm_certificate *parse_certificate(struct hm_bytes text, struct hm_bytes name,
                                                      ngx_log_t *log)
{
    struct cached_certificate *entry = obtain_entry(text);
    if (!entry->is_parsed) {
        HM_LOCAL(hm_buf, why);
        entry->is_parsed = true;
        if (hm_certificate_read(text, &entry->certificate, &why) != HM_OK) {
            ngx_log_error(NGX_LOG_ERR, log, 0,
                          "hivemind: cannot load the certificate for \"%*s\": %*s", name.size,
                          name.data, why.size, why.data);
        }
    }
    return entry->certificate.leaf ? &entry->certificate : NULL;
}

static const struct hm_certificate *find_certificate(const char *name, ngx_log_t *log)
{
    HM_LOCAL_KEY(text);
    struct hm_bytes requested = hm_bytes_of_text(name ? name : "");
    /* Strip a final dot, as nginx does with the host name. */
    if (requested.size && name[requested.size - 1] == '.') {
        requested.size--;
    }
    if (requested.size == 0 || choose_certificate(requested, &text) == 0) {
        return &fallback;
    }
    const struct hm_certificate *parsed = parse_certificate(hm_buf_view(&text), requested, log);
    return parsed ? parsed : &fallback;
}

/* Replaces nginx's certificate callback, which would parse a certificate in every handshake, and
 * logs the key on failure. */
static int set_certificate(ngx_ssl_conn_t *ssl, void *data)
{
    const ngx_connection_t *c = ngx_ssl_get_connection(ssl);
    const struct hm_certificate *found =
        find_certificate(SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name), c->log);
    if (SSL_get_num_tickets(ssl) == DEFAULT_TICKET_COUNT) {
        SSL_set_num_tickets(ssl, 1);
    }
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
    ngx_http_hivemind_get_server_settings(server)->uses_certificates = true;
    SSL_CTX_set_cert_cb(ssl->ssl.ctx, set_certificate, NULL);
    return NGX_OK;
}

#endif

bool ngx_http_hivemind_serves_certificate(const ngx_http_request_t *r)
{
#if (NGX_HTTP_SSL)
    HM_LOCAL_KEY(text);
    const ngx_http_core_srv_conf_t *server = ngx_http_get_module_srv_conf(r, ngx_http_core_module);
    const struct hm_bytes site = {r->headers_in.server.data, r->headers_in.server.len};
    return ngx_http_hivemind_get_server_settings(server)->uses_certificates &&
           choose_certificate(site, &text) > hm_wall_ms();
#else
    return false;
#endif
}
