#include "modules/roles/host/health_checks/check_tls.h"

#include "core/base/memory.h"
#include "core/io/os/library_loader.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>

#define LIBRARY_3 "libssl.so.3"
#define LIBRARY_4 "libssl.so.4"

/* The OpenSSL functions that are loaded. */
#define FUNCTIONS(F)           \
    F(TLS_client_method)       \
    F(SSL_CTX_new)             \
    F(SSL_CTX_free)            \
    F(SSL_new)                 \
    F(SSL_free)                \
    F(SSL_set_fd)              \
    F(SSL_set_connect_state)   \
    F(SSL_ctrl)                \
    F(SSL_set_alpn_protos)     \
    F(SSL_do_handshake)        \
    F(SSL_write)               \
    F(SSL_read)                \
    F(SSL_get_error)           \
    F(ERR_get_error)           \
    F(ERR_reason_error_string) \
    F(ERR_clear_error)

struct library {
    FUNCTIONS(HM_LIBRARY_MEMBER)
};

struct hm_tls {
    struct library library;
    SSL_CTX *context;
    SSL *ssl;
    char why[128];
};

struct hm_tls *hm_tls_open(int fd, const char *host, bool offers_http2, const char **why)
{
    struct hm_tls *tls = hm_alloc(1, sizeof *tls);
    const struct library *library = &tls->library;
    static const char *const names[] = {FUNCTIONS(HM_LIBRARY_NAME)};
    if (!hm_load_library(LIBRARY_3, names, HM_COUNT(names), &tls->library) &&
        !hm_load_library(LIBRARY_4, names, HM_COUNT(names), &tls->library)) {
        *why = "HTTPS checks require OpenSSL 3 or 4 (" LIBRARY_3 " or " LIBRARY_4
               "): install it (Debian: libssl3); the static binary from the tarball cannot load "
               "OpenSSL";
        hm_free(tls);
        return NULL;
    }
    tls->context = library->SSL_CTX_new(library->TLS_client_method());
    tls->ssl = tls->context ? library->SSL_new(tls->context) : NULL;
    static const uint8_t http2[] = {2, 'h', '2'};
    if (!tls->ssl || library->SSL_set_fd(tls->ssl, fd) != 1 ||
        (offers_http2 && library->SSL_set_alpn_protos(tls->ssl, http2, sizeof http2) != 0)) {
        *why = "cannot create an OpenSSL session";
        hm_tls_close(tls);
        return NULL;
    }
    if (host) {
        library->SSL_ctrl(tls->ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
                          (void *)host); /* OpenSSL copies the name */
    }
    library->SSL_set_connect_state(tls->ssl);
    return tls;
}

/* Translates a failed SSL read or write into `events` and `why`. */
static ssize_t explain_error(struct hm_tls *tls, int result, int *events, const char **why)
{
    const struct library *library = &tls->library;
    int system = errno;
    int error = library->SSL_get_error(tls->ssl, result);
    if (error == SSL_ERROR_WANT_READ) {
        *events = HM_WATCH_READ;
    } else if (error == SSL_ERROR_WANT_WRITE) {
        *events = HM_WATCH_WRITE;
    } else {
        *events = 0;
    }
    if (error == SSL_ERROR_ZERO_RETURN) {
        return 0;
    }
    if (*events == 0) {
        const char *reason = library->ERR_reason_error_string(library->ERR_get_error());
        bool by_system = error == SSL_ERROR_SYSCALL && system;
        if (!reason) {
            reason = by_system ? strerror(system) : "connection closed";
        }
        snprintf(tls->why, sizeof tls->why, "TLS: %s", reason);
        *why = tls->why;
    }
    return -1;
}

ssize_t hm_tls_write(struct hm_tls *tls, const void *data, size_t size, int *events,
                     const char **why)
{
    tls->library.ERR_clear_error();
    errno = 0;
    int done = tls->library.SSL_write(tls->ssl, data, (int)size);
    return done > 0 ? done : explain_error(tls, done, events, why);
}

ssize_t hm_tls_read(struct hm_tls *tls, void *into, size_t size, int *events, const char **why)
{
    tls->library.ERR_clear_error();
    errno = 0;
    int done = tls->library.SSL_read(tls->ssl, into, (int)size);
    return done > 0 ? done : explain_error(tls, done, events, why);
}

ssize_t hm_tls_continue_handshake(struct hm_tls *tls, int *events, const char **why)
{
    tls->library.ERR_clear_error();
    errno = 0;
    int done = tls->library.SSL_do_handshake(tls->ssl);
    return done > 0 ? done : explain_error(tls, done, events, why);
}

void hm_tls_close(struct hm_tls *tls)
{
    if (!tls) {
        return;
    }
    tls->library.SSL_free(tls->ssl);
    tls->library.SSL_CTX_free(tls->context);
    hm_free(tls);
}
