/* Encodes the health check of an announced service as one of its tags, such as "check=tcp", so
 * that the check is stored, restored and replicated with the service. A service with several
 * check tags is healthy when all checks pass. */
#pragma once

#include "core/service/tags/tags.h"

#define HM_CHECK_TAG "check="
/* Replaces HM_CHECK_TAG for a gRPC check and for a check with `tls`, because such a tag was free
 * text in release 1.0. */
#define HM_GRPC_CHECK_TAG HM_RESERVED_TAG_PREFIX HM_CHECK_TAG
/* Terminates the ID in a tag, so an ID must not contain this string. */
#define HM_CHECK_NAME " name="

enum hm_check_kind {
    HM_CHECK_HTTP,
    HM_CHECK_HTTPS,
    HM_CHECK_TCP,
    HM_CHECK_REPORTED,
    HM_CHECK_NONE,
    HM_CHECK_GRPC,
};

/* The syntax is WHAT[:PORT][/PATH], followed by optional fields such as " every=10000". WHAT is
 * `none`, `tcp`, `told` (the result is reported from outside), `https`, `grpc`, or empty for HTTP.
 * The PATH of a gRPC check is the name of a gRPC service. */
struct hm_check_tag {
    enum hm_check_kind kind;
    uint32_t port;        /* port to check; 0: the service's port */
    uint32_t every_ms;    /* check interval; 0: the default. For `told`: a report's TTL; 0: none */
    uint32_t timeout_ms;  /* check timeout; 0: the default */
    uint32_t fall;        /* consecutive failures until the check is failing; 0: the default */
    uint32_t gone_ms;     /* withdraw the service after failing this long; 0: never */
    uint32_t on_loopback; /* 1: the application listens on the loopback address */
    uint32_t tls;         /* 1: a TCP or gRPC check uses TLS */
    char path[HM_TAG_BYTES_MAX + 1]; /* path, with its leading slash; empty: none */
    char id[HM_TAG_BYTES_MAX + 1];   /* distinguishes several checks; may be empty */
    char name[HM_TAG_BYTES_MAX + 1]; /* display name; omitted if it does not fit */
    /* Host header, gRPC authority and TLS server name (SNI); empty: the default. */
    char server_name[HM_TAG_BYTES_MAX + 1];
};

/* Returns a static warning about a TCP check of this port, or NULL if none is needed. */
const char *hm_check_tcp_warning(uint32_t port);

/* Parses a check without the prefix of its tag, such as "tcp:8008". Returns false if the text is
 * not a valid check. */
HM_MUST_USE bool hm_check_tag_read_value(const char *text, struct hm_check_tag *out);
/* Returns true if `text` begins with http:// or https://. */
bool hm_check_is_url(const char *text);
/* Parses http[s]://NAME[:PORT]/PATH, for which hm_check_is_url must be true. NAME becomes the
 * server name, and is never resolved. Returns false, with `*out` undefined, if NAME is not a domain
 * name or the rest is not a valid check. */
HM_MUST_USE bool hm_check_tag_read_url(const char *url, struct hm_check_tag *out);
/* Returns true if a tag, or the first label of a long tag, begins like a check. */
bool hm_check_tag_has_prefix(const char *tag);
/* Parses a complete tag. Returns false if the tag is not a valid check. */
HM_MUST_USE bool hm_check_tag_read(const char *tag, struct hm_check_tag *out);
/* Appends the complete tag. */
void hm_check_tag_write(const struct hm_check_tag *check, struct hm_buf *out);
/* Returns true if a complete tag begins like a check, but is not a valid check. */
[[nodiscard]] bool hm_check_tag_is_invalid(const char *tag);
/* Returns true if `tags` has an invalid check that `tolerated` lacks. Then appends an error message
 * to `why`. Earlier releases ignored such tags, so an instance that has one may be renewed. */
[[nodiscard]] bool hm_check_tags_have_new_invalid(const struct hm_label *tags, uint32_t count,
                                                  const struct hm_label *tolerated,
                                                  uint32_t tolerated_count, struct hm_buf *why);
