#include "ngx_hivemind/https/private_ca.h"

#include "ngx_hivemind/https/issuer_record.h"
#include "ngx_hivemind/https/site_names.h"

#include <sodium.h>

constexpr size_t ROOT_BYTES_MAX = 2048;

static struct hm_private_ca parse_record(const struct hm_https *https,
                                         const struct hm_module_record *record)
{
    struct hm_bytes value = record->value;
    size_t kind_size = strlen(HM_HTTPS_CA);
    struct hm_private_ca ca = {
        .zone = {record->key.data + kind_size, record->key.size - kind_size},
        .index = record->index,
        .is_exposed = hm_shared_secret_is_exposed(&https->secret, record),
    };
    size_t root_size = value.size ? strnlen((const char *)value.data, value.size) : 0;
    if (root_size > 0 && root_size <= ROOT_BYTES_MAX && root_size + 2 < value.size) {
        ca.root = (struct hm_bytes){value.data, root_size};
        ca.is_exposed |= value.data[root_size + 1] != 0;
        ca.sealed = (struct hm_bytes){value.data + root_size + 2, value.size - root_size - 2};
        ca.hash = hm_hash(0, ca.root);
    }
    return ca;
}

struct hm_module_change hm_private_ca_store(const struct hm_private_ca *ca, struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, value);
    hm_buf_append(&value, ca->root.data, ca->root.size);
    hm_put_u8(&value, 0);
    hm_put_u8(&value, ca->is_exposed);
    hm_buf_append(&value, ca->sealed.data, ca->sealed.size);
    return hm_https_change(HM_HTTPS_CA, ca->zone, hm_arena_copy(arena, hm_buf_view(&value)), arena);
}

bool hm_private_ca_find(const struct hm_https *https, struct hm_bytes zone,
                        struct hm_private_ca *out)
{
    const struct hm_module_record *record = hm_https_find(https, HM_HTTPS_CA, zone);
    if (record) {
        *out = parse_record(https, record);
    }
    return record != nullptr;
}

bool hm_private_ca_next(const struct hm_https *https, size_t *cursor, struct hm_private_ca *out)
{
    struct hm_bytes zone;
    const struct hm_module_record *record = hm_https_next(https, HM_HTTPS_CA, cursor, &zone);
    if (record) {
        *out = parse_record(https, record);
    }
    return record != nullptr;
}

bool hm_private_ca_is_selected(const struct hm_module_record *authority)
{
    return authority && hm_text_is(authority->value, HM_PRIVATE_AUTHORITY);
}

bool hm_private_ca_find_selected(const struct hm_https *https,
                                 const struct hm_module_record *authority,
                                 struct hm_private_ca *out)
{
    if (!hm_private_ca_is_selected(authority)) {
        return false;
    }
    size_t kind_size = strlen(HM_HTTPS_ON);
    struct hm_bytes zone = {authority->key.data + kind_size, authority->key.size - kind_size};
    return hm_private_ca_find(https, zone, out);
}

bool hm_private_ca_find_issuer(const struct hm_https *https, struct hm_bytes site,
                               struct hm_private_ca *out)
{
    const struct hm_module_record *record = hm_https_find(https, HM_HTTPS_ISSUER, site);
    struct hm_issuer_record issuer;
    if (!hm_issuer_record_read(record, &issuer) || !issuer.is_private) {
        return false;
    }
    /* An upload replaces the certificate, but not the record of its issuer. */
    const struct hm_module_record *certificate = hm_https_find(https, HM_HTTPS_SITE, site);
    if (!certificate || certificate->index != record->index) {
        return false;
    }
    for (struct hm_bytes zone = site; zone.size; zone = hm_parent_domain(zone)) {
        struct hm_private_ca ca;
        if (hm_private_ca_find(https, zone, &ca) && ca.hash == issuer.ca_hash) {
            *out = ca;
            return true;
        }
    }
    return false;
}

bool hm_private_ca_is_readable(const struct hm_https *https, const struct hm_private_ca *ca)
{
    HM_LOCAL_KEY(text);
    return hm_https_open(https, ca->sealed, &text);
}

hm_ms hm_private_ca_read_start(const struct hm_private_ca *ca)
{
    struct hm_certificate_details details = {};
    if (ca->root.size) {
        hm_certificate_details(ca->root, &details);
    }
    return details.from_ms;
}

void hm_private_ca_publish_roots(const struct hm_https *https)
{
    HM_LOCAL(hm_buf, roots);
    HM_LOCAL(hm_buf, route);
    struct hm_private_ca ca;
    struct hm_route_key key;
    size_t cursor = 0;
    for (size_t i = 0; i < HM_PRIVATE_CAS_MAX && hm_private_ca_next(https, &cursor, &ca); i++) {
        hm_buf_printf(&roots, "#%.*s#%.*s", HM_TEXT(ca.zone), HM_TEXT(ca.root));
    }
    if (hm_route_key_set(&key, HM_ROUTE_VHOST, hm_bytes_of_text(HM_PRIVATE_ROOTS_KEY))) {
        hm_route_put_certificate(&route, &key, &(struct hm_name){}, hm_buf_view(&roots));
        (void)!hm_writer_put(https->writer, hm_buf_view(&route));
    }
}

/* The issuer keeps its secret for as long as possible, so that an old copy of the secrets still
 * decrypts the issuer. */
void hm_private_ca_refresh_encryption(const struct hm_https *https)
{
    constexpr size_t recent_count = HM_SHARED_SECRETS_MAX / 2;
    if (https->secret.count <= recent_count) {
        return;
    }
    struct hm_https recent = {.ctx = https->ctx, .secret = https->secret};
    recent.secret.count = recent_count;
    struct hm_private_ca ca;
    for (size_t cursor = 0; hm_private_ca_next(https, &cursor, &ca);) {
        HM_LOCAL_KEY(text);
        HM_LOCAL(hm_buf, sealed);
        HM_LOCAL(hm_arena, arena);
        if (!hm_private_ca_is_readable(&recent, &ca) && hm_https_open(https, ca.sealed, &text)) {
            hm_https_seal(https, hm_buf_view(&text), &sealed);
            ca.sealed = hm_buf_view(&sealed);
            struct hm_module_change change = hm_private_ca_store(&ca, &arena);
            (void)hm_https_write_if_same(https, change.key, &change, 1);
        }
    }
    sodium_memzero(&recent, sizeof recent);
}
