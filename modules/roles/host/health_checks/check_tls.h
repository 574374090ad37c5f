/* TLS for health checks, with the system's OpenSSL (libssl.so.3). The library is loaded when the
 * first HTTPS check runs, so that other nodes neither need it nor pay for its memory. */
#pragma once

#include <hivemind/module.h>

#include <sys/types.h>

struct hm_tls;

/* Starts a TLS session on a connected, non-blocking socket. `host` is the SNI name, or NULL.
 * `offers_http2` negotiates HTTP/2 with ALPN (RFC 9113, section 3.2). The
 * certificate is not verified, because its validity is unrelated to the instance's health.
 * Returns NULL, with the reason in `why`, if OpenSSL is missing or fails. */
struct hm_tls *hm_tls_open(int fd, const char *host, bool offers_http2, const char **why);
/* Like send and recv. After -1, `*events` (HM_WATCH_..) says what to wait for before the next call;
 * 0 means that the session failed for the reason in `*why`, which is valid until the next call. A
 * read returns a whole record if there is room for HM_TLS_RECORD_BYTES. */
#define HM_TLS_RECORD_BYTES 16384
ssize_t hm_tls_write(struct hm_tls *tls, const void *data, size_t size, int *events,
                     const char **why);
ssize_t hm_tls_read(struct hm_tls *tls, void *into, size_t size, int *events, const char **why);
/* Continues the handshake without sending data. Returns 1 when the handshake is complete, and
 * otherwise as hm_tls_read. */
ssize_t hm_tls_continue_handshake(struct hm_tls *tls, int *events, const char **why);
/* Accepts NULL. The socket stays open. */
void hm_tls_close(struct hm_tls *tls);
