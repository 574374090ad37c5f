/* Site settings: the tags with which a service instance configures the reverse proxy.
 *
 *     sticky, sticky=COOKIE     sticky sessions
 *     backend-https             the proxy connects to the instances with TLS
 *
 * One rule resolves conflicts: a setting applies as soon as one instance has it, and of two values
 * for the same setting, the tag that sorts first in byte order applies. The result does not depend
 * on the order, the names or the health of the instances. An instance that a traffic split excludes
 * contributes no setting. */
#pragma once

#include "core/service/tags/tags.h"

#define HM_STICKY_TAG        "sticky"
#define HM_BACKEND_HTTPS_TAG "backend-https"

/* The tag of a standby instance, which nginx and DNS use only while no other instance is healthy.
 * Unlike a site setting, it applies only to its own instance. */
#define HM_BACKUP_TAG HM_RESERVED_TAG_PREFIX "backup"
bool hm_tags_have_backup(const struct hm_label *tags, uint32_t count);

/* ---- single settings ---- */

/* Returns true if an instance with these tags has the setting HM_BACKEND_HTTPS_TAG. */
bool hm_tags_have_backend_https(const struct hm_label *tags, uint32_t count);

/* The attributes of a sticky cookie. The views point into the parsed tag. */
struct hm_sticky_cookie {
    struct hm_bytes name;   /* at most HM_NAME_MAX bytes; empty: derived from the service name */
    struct hm_bytes domain; /* empty: the cookie is for the requested host only */
    struct hm_bytes path;
    const char *same_site; /* "Lax", "Strict" or "None" */
};

/* Parses "sticky", or "sticky=" and a comma-separated list: an optional cookie name, followed by
 * any of samesite=lax|strict|none, domain=DOMAIN and path=PATH (RFC 6265, section 4.1.1). Returns
 * NULL, or a static error message; `out` is then undefined. */
HM_MUST_USE const char *hm_sticky_cookie_parse(struct hm_bytes tag, struct hm_sticky_cookie *out);

/* Returns NULL if `prefix`, which begins with a slash, is a valid prefix of a route, and otherwise
 * a static error message. */
HM_MUST_USE const char *hm_path_prefix_error(struct hm_bytes prefix);
/* Returns true if `prefix`, which is not empty, matches whole segments at the start of `path`
 * (RFC 6265, section 5.1.4). */
bool hm_path_has_prefix(struct hm_bytes path, struct hm_bytes prefix);

/* Returns true if the settings in the instance's tags are valid, do not contradict each other and
 * can take effect. Otherwise appends the reason to `why`. */
HM_MUST_USE bool hm_site_settings_are_valid(const struct hm_service *instance, struct hm_buf *why);

/* ---- the settings of several instances ---- */

/* The number of settings, and so the maximum size of a set. */
#define HM_SITE_SETTINGS_MAX 2u

struct hm_site_setting {
    char tag[HM_TAG_BYTES_MAX + 1]; /* valid, and so free of control characters */
};

/* A set of settings. A zeroed struct is a valid empty set. */
struct hm_site_settings {
    struct hm_site_setting *items; /* sorted, with one tag for each setting */
    size_t count;                  /* at most HM_SITE_SETTINGS_MAX */
};

struct hm_split;

/* Returns true if the settings sticky and backend-https of an instance with these tags apply to its
 * whole service. `split` is the service's traffic split, and may be NULL or empty. */
bool hm_site_settings_apply_to_service(const struct hm_split *split, const struct hm_label *tags,
                                       uint32_t count);
/* Merges those settings into the set of the service, if they apply to the service. The tags are
 * untrusted: invalid tags are ignored. */
void hm_site_settings_merge_service(struct hm_site_settings *settings, const struct hm_split *split,
                                    const struct hm_service *instance);
/* Returns a tag of `settings` that is not in `other`, or NULL. */
const char *hm_site_settings_find_extra(const struct hm_site_settings *settings,
                                        const struct hm_site_settings *other);
void hm_site_settings_fini(struct hm_site_settings *settings);
