#include "ngx_hivemind/https/private_ca_requests.h"

#include "core/conf/networks.h"
#include "ngx_hivemind/https/certificate_orders.h"
#include "ngx_hivemind/https/certificate_signing.h"
#include "ngx_hivemind/https/private_ca.h"
#include "ngx_hivemind/https/private_orders.h"
#include "ngx_hivemind/https/site_names.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/json.h>
#include <hivemind/sites.h>
#include <hivemind/system.h>

constexpr size_t PREVIEW_SITES_MAX = 2000;
constexpr size_t DELETED_SITES_MAX = 80; /* in one write, with three records each */

static const char no_ca[] = "this zone has no private CA. To create the CA, run `hivemind https "
                            "on --zone ZONE --private-ca`";

/* ---- descriptions ---- */

static json_t *make_text(struct hm_bytes text)
{
    return json_stringn(text.size ? (const char *)text.data : "", text.size);
}

/* Returns a site from which devices can download the root of `zone`, or an empty name. */
static struct hm_bytes find_download_site(const struct hm_https *https, struct hm_bytes zone)
{
    struct hm_bytes site;
    for (size_t cursor = 0; hm_https_next(https, HM_HTTPS_VHOST, &cursor, &site);) {
        if (hm_is_wildcard(site) || !hm_text_is_within(site, zone)) {
            continue;
        }
        struct hm_bytes domain = site; /* a site serves the root of the closest zone */
        while (domain.size > zone.size && !hm_https_find(https, HM_HTTPS_CA, domain)) {
            domain = hm_parent_domain(domain);
        }
        if (domain.size == zone.size) {
            return site;
        }
    }
    return (struct hm_bytes){};
}

/* Returns true if a control node, which makes the daily backup, shares a machine with nginx. */
static bool has_control_node_with_nginx(const struct hm_https *https)
{
    const struct hm_module_member *member;
    for (size_t cursor = 0; (member = hm_module_next_member(https->ctx, &cursor));) {
        if (hm_module_member_has_role(member, "control") &&
            hm_nginx_is_member_at(https->ctx, &member->addr)) {
            return true;
        }
    }
    return false;
}

/* Returns a new object for HM_NGINX_REQUEST_ROOTS. */
static json_t *describe_ca(const struct hm_https *https, const struct hm_private_ca *ca)
{
    HM_LOCAL(hm_buf, url);
    char fingerprint[HM_FINGERPRINT_TEXT_BYTES];
    struct hm_certificate_details details = {};
    if (ca->root.size) {
        hm_certificate_details(ca->root, &details);
    }
    hm_signing_format_fingerprint(ca->root, fingerprint);
    struct hm_bytes site = find_download_site(https, ca->zone);
    if (site.size) {
        hm_buf_printf(&url, "http://%.*s" HM_PRIVATE_ROOT_PATH, HM_TEXT(site));
    }
    bool is_enabled = hm_private_ca_is_selected(hm_https_find(https, HM_HTTPS_ON, ca->zone));
    bool redirects = is_enabled && hm_https_find(https, HM_HTTPS_TRUSTED, ca->zone);
    return json_pack("{s:o?, s:o?, s:s, s:s, s:I, s:I, s:b, s:b, s:b, s:b, s:b}", "zone",
                     make_text(ca->zone), "certificate", make_text(ca->root), "fingerprint",
                     fingerprint, "url", hm_buf_text(&url), "begins",
                     (json_int_t)(details.from_ms / 1000), "ends",
                     (json_int_t)(details.until_ms / 1000), "enabled", is_enabled, "redirect",
                     redirects, "readable", hm_private_ca_is_readable(https, ca), "exposed",
                     ca->is_exposed, "in_backup", has_control_node_with_nginx(https));
}

static void append_json(const json_t *json, struct hm_buf *out)
{
    HM_AUTO_FREE char *text = json_dumps(json, 0);
    hm_buf_append_text(out, text);
}

static void reply_json(const struct hm_https *https, uint64_t token, const json_t *json)
{
    HM_LOCAL(hm_buf, body);
    append_json(json, &body);
    hm_module_reply(https->ctx, token, &(struct hm_reply){.body = hm_buf_view(&body)});
}

void hm_private_ca_list(const struct hm_https *https, uint64_t token)
{
    json_auto_t *list = json_array();
    struct hm_private_ca ca;
    for (size_t cursor = 0; hm_private_ca_next(https, &cursor, &ca);) {
        json_array_append_new(list, describe_ca(https, &ca));
    }
    reply_json(https, token, list);
}

/* ---- enabling ---- */

/* Devices trust the root for the whole zone, so the zone must not contain the names of others. */
static bool is_own_zone(const struct hm_https *https, struct hm_bytes zone)
{
    const struct hm_module_record *record;
    bool has_domains = false;
    for (size_t cursor = 0; (record = hm_role_next_record(https->ctx, HM_SCOPE_ZONES, &cursor));) {
        has_domains = true;
        if (hm_text_is_within(zone, record->key)) {
            return true;
        }
    }
    for (size_t cursor = 0;
         (record = hm_role_next_record(https->ctx, HM_SCOPE_VHOSTS_ALLOW, &cursor));) {
        has_domains = true;
        if (hm_text_is_within(zone, record->value)) {
            return true;
        }
    }
    /* A cluster without DNS servers allows all names, but owns no public name for certain. */
    return !has_domains && hm_networks_is_private_name(zone);
}

static size_t count_cas(const struct hm_https *https)
{
    size_t count = 0;
    struct hm_private_ca ca;
    for (size_t cursor = 0; hm_private_ca_next(https, &cursor, &ca);) {
        count++;
    }
    return count;
}

/* Returns why the zone cannot have a private CA, or nullptr. */
static const char *check_zone(const struct hm_https *https, struct hm_bytes zone)
{
    if (!hm_name_is_domain(zone)) {
        return "invalid zone: expected a domain name such as home.arpa";
    }
    if (!is_own_zone(https, zone)) {
        return "cannot create a private CA: the zone is neither within a zone of this cluster nor "
               "within a domain of `vhosts_allow`. Run `hivemind dns zones` to list the zones";
    }
    if (hm_https_find(https, HM_HTTPS_ON "*.", zone)) {
        return "cannot use a private CA: the zone gets a wildcard certificate from another CA. Run "
               "`hivemind https off --wildcard ZONE` first";
    }
    if (!hm_https_find(https, HM_HTTPS_CA, zone) && count_cas(https) >= HM_PRIVATE_CAS_MAX) {
        return "limit of 16 private CAs reached: use one CA for a common parent zone, or run "
               "`hivemind https root --zone ZONE --delete`, which deletes a CA and its "
               "certificates";
    }
    return nullptr;
}

/* Returns true if the record "on ZONE" would select the CA of the site. */
static bool is_site_of(const struct hm_https *https, struct hm_bytes site, struct hm_bytes zone)
{
    const struct hm_module_record *authority = hm_orders_authority(https, site);
    bool has_closer_ca = authority && authority->key.size > strlen(HM_HTTPS_ON) + zone.size;
    return hm_text_is_within(site, zone) && !has_closer_ca && !hm_orders_is_covered(https, site) &&
           !(hm_is_wildcard(site) && hm_bytes_equal(hm_parent_domain(site), zone));
}

static void preview_sites(const struct hm_https *https, uint64_t token, struct hm_bytes zone)
{
    bool is_enabled = hm_private_ca_is_selected(hm_https_find(https, HM_HTTPS_ON, zone));
    json_t *sites = json_array();
    json_t *replaced = json_array();
    struct hm_bytes site;
    for (size_t cursor = 0; hm_https_next(https, HM_HTTPS_VHOST, &cursor, &site);) {
        HM_LOCAL(hm_arena, arena);
        struct hm_private_ca issuer;
        if (!is_site_of(https, site, zone)) {
            continue;
        }
        struct hm_bytes served = hm_private_orders_find_served(https, site, &arena);
        bool is_replaced = !is_enabled && served.size &&
                           !(hm_private_ca_find_issuer(https, served, &issuer) &&
                             hm_bytes_equal(issuer.zone, zone));
        json_t *list = is_replaced ? replaced : sites;
        if (json_array_size(list) < PREVIEW_SITES_MAX) {
            json_array_append_new(list, make_text(site));
        }
    }
    json_auto_t *preview = json_pack("{s:o, s:o}", "sites", sites, "replaced", replaced);
    reply_json(https, token, preview);
}

/* Creates a CA, whose parts are in `arena`. */
static bool create_ca(const struct hm_https *https, struct hm_bytes zone, struct hm_arena *arena,
                      struct hm_private_ca *out)
{
    HM_LOCAL(hm_buf, root);
    HM_LOCAL(hm_buf, sealed);
    HM_LOCAL_KEY(issuer);
    if (!hm_signing_create_ca(zone, hm_wall_ms(), &root, &issuer)) {
        return false;
    }
    hm_https_seal(https, hm_buf_view(&issuer), &sealed);
    *out = (struct hm_private_ca){.zone = zone,
                                  .root = hm_arena_copy(arena, hm_buf_view(&root)),
                                  .sealed = hm_arena_copy(arena, hm_buf_view(&sealed))};
    return true;
}

/* Writes the changes unless the zone's CA has changed, and then replies to the command. */
static void write_changes(struct hm_https *https, uint64_t token, struct hm_bytes zone,
                          struct hm_module_change *changes, size_t count)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes key = hm_https_change(HM_HTTPS_CA, zone, (struct hm_bytes){}, &arena).key;
    https->token = token;
    https->retry = HM_HTTPS_RETRY_CONFLICT;
    https->write = hm_https_write_if_same(https, key, changes, count);
}

static void select_ca(struct hm_https *https, uint64_t token, struct hm_bytes zone,
                      struct hm_bytes redirect)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_module_change changes[3];
    size_t count = 0;
    struct hm_private_ca ca;
    if (!hm_private_ca_find(https, zone, &ca)) {
        if (!create_ca(https, zone, &arena, &ca)) {
            hm_https_refuse(https, token, HM_IO,
                            "cannot create the private CA: nginx's OpenSSL failed to sign with a "
                            "P-256 key. Check its configuration");
            return;
        }
        changes[count++] = hm_private_ca_store(&ca, &arena);
    }
    /* Writing the record again would replace the certificates that were uploaded since. */
    if (!hm_private_ca_is_selected(hm_https_find(https, HM_HTTPS_ON, zone))) {
        changes[count++] =
            hm_https_change(HM_HTTPS_ON, zone, hm_bytes_of_text(HM_PRIVATE_AUTHORITY), &arena);
    }
    bool redirects = redirect.size ? hm_text_is(redirect, HM_NGINX_REDIRECT_ON)
                                   : hm_https_find(https, HM_HTTPS_TRUSTED, zone) != nullptr;
    changes[count++] =
        hm_https_change(HM_HTTPS_TRUSTED, zone, hm_bytes_of_text(redirects ? "yes" : ""), &arena);
    json_auto_t *description = describe_ca(https, &ca);
    json_object_set_new(description, "enabled", json_true());
    json_object_set_new(description, "redirect", json_boolean(redirects));
    append_json(description, &https->reply_body);
    hm_buf_printf(&https->reply_text, "automatic HTTPS is enabled for %.*s", HM_TEXT(zone));
    write_changes(https, token, zone, changes, count);
}

/* Returns the first word of `rest` in lower case. The result is in `arena`. */
static struct hm_bytes read_zone(struct hm_bytes *rest, struct hm_arena *arena)
{
    return hm_https_change("", hm_text_word(rest), (struct hm_bytes){}, arena).key;
}

void hm_private_ca_enable(struct hm_https *https, const struct hm_role_request *request)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_bytes rest = request->body;
    struct hm_bytes zone = read_zone(&rest, &arena);
    if (!hm_https_has_level_13(https, request->token)) {
        return;
    }
    const char *mistake = check_zone(https, zone);
    struct hm_private_ca ca;
    if (mistake) {
        hm_https_refuse(https, request->token, HM_BAD_ARGUMENT, mistake);
    } else if (hm_private_ca_find(https, zone, &ca) && !hm_private_ca_is_readable(https, &ca)) {
        hm_https_refuse(https, request->token, HM_DENIED,
                        "this nginx node cannot decrypt the key of the zone's private CA. Start an "
                        "nginx that has the key, restore the file nginx-keys, or replace the root; "
                        "see `hivemind help private-ca`");
    } else if (!hm_https_is_ready(https, request->token)) {
        return;
    } else if (request->number == HM_NGINX_REQUEST_PRIVATE_PREVIEW) {
        preview_sites(https, request->token, zone);
    } else {
        select_ca(https, request->token, zone, hm_text_word(&rest));
    }
}

/* ---- keeping and deleting a root ---- */

void hm_private_ca_keep(struct hm_https *https, const struct hm_role_request *request)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_private_ca ca;
    if (!hm_private_ca_find(https, request->body, &ca)) {
        hm_https_refuse(https, request->token, HM_NOT_FOUND, no_ca);
        return;
    }
    ca.is_exposed = false; /* and the record gets an index after the revocation */
    struct hm_module_change change = hm_private_ca_store(&ca, &arena);
    hm_buf_printf(&https->reply_text, "kept the root of %.*s", HM_TEXT(ca.zone));
    write_changes(https, request->token, ca.zone, &change, 1);
    https->retry = HM_HTTPS_RETRY_NEVER; /* a repetition could dismiss a new revocation */
}

/* Each request takes one step, and the command repeats the request. The CA is disabled first, so
 * that this node knows all its certificates, and is deleted last, so that the steps can resume. */
void hm_private_ca_delete(struct hm_https *https, const struct hm_role_request *request)
{
    static const char *const site_kinds[] = {HM_HTTPS_SITE, HM_HTTPS_ORDER, HM_HTTPS_ISSUER};
    constexpr size_t changes_max = HM_COUNT(site_kinds) * DELETED_SITES_MAX;
    const struct hm_bytes none = {};
    HM_LOCAL(hm_arena, arena);
    struct hm_private_ca ca;
    if (!hm_private_ca_find(https, request->body, &ca)) {
        hm_https_refuse(https, request->token, HM_NOT_FOUND, no_ca);
        return;
    }
    struct hm_module_change changes[changes_max + 1];
    size_t count = 0;
    struct hm_bytes site;
    for (size_t cursor = 0;
         count < changes_max && hm_https_next(https, HM_HTTPS_SITE, &cursor, &site);) {
        struct hm_private_ca issuer;
        if (hm_private_ca_find_issuer(https, site, &issuer) &&
            hm_bytes_equal(issuer.zone, ca.zone)) {
            HM_EACH(site_kinds, HM_COUNT(site_kinds), kind) {
                changes[count++] = hm_https_change(*kind, site, none, &arena);
            }
        }
    }
    if (hm_private_ca_is_selected(hm_https_find(https, HM_HTTPS_ON, ca.zone))) {
        changes[count++] = hm_https_change(HM_HTTPS_ON, ca.zone, none, &arena);
    }
    if (count) {
        hm_buf_append_text(&https->reply_text, "the root is not deleted yet: repeat this command");
        write_changes(https, request->token, ca.zone, changes, count);
        https->retry = HM_HTTPS_RETRY_ALWAYS;
        return;
    }
    changes[count++] = hm_https_change(HM_HTTPS_CA, ca.zone, none, &arena);
    changes[count++] = hm_https_change(HM_HTTPS_TRUSTED, ca.zone, none, &arena);
    hm_buf_printf(&https->reply_text, "deleted the private CA of %.*s and its certificates",
                  HM_TEXT(ca.zone));
    write_changes(https, request->token, ca.zone, changes, count);
}
