/* Logs a warning when static records are shadowed by a service, virtual host or host with the
 * same name. `hivemind dns list` shows all shadowed records. */
#include "core/sites/site_structs.h"
#include "dns_processor/adapter/cluster_view.h"
#include "dns_processor/answers/rebuild_queue.h"
#include "dns_processor/records/zone_image.h"
#include "dns_processor/role/added_records/record_rules.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/wire/record_types.h"

#include <hivemind/dns_requests.h>

#include <string.h>

#define ANNOUNCED_MAX 65u /* maximum names per announcement: a service and its virtual hosts */
/* Size limit of `reported`. Above the limit, the buffer is cleared and all warnings are logged
 * again. */
#define REPORTED_BYTES_MAX (64u << 10)

struct hm_dns_shadowed_records {
    struct hm_buf reported; /* "ZONE NAME\n" for each logged name that is still shadowed */
    /* The changed services and virtual hosts that were not checked yet. A mass failure changes
     * thousands of them. */
    struct hm_dns_rebuild_queue unchecked;
    struct hm_dns_slice slice;
};

/* Appends the types of the shadowed records at a name ("A, AAAA") to `types`, and the reason for
 * the first type to `why`. Returns false if no record is shadowed. */
static bool list_hidden(struct hm_dns *dns, const char *zone, struct hm_bytes within,
                        struct hm_buf *types, struct hm_buf *why)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_view view = hm_dns_cluster_view(dns->ctx);
    struct hm_dns_static_records own;
    bool seen = view.own(view.context, zone, hm_dns_copy_text(&arena, within), &arena, &own);
    for (uint32_t i = 0; seen && i < own.count; i++) {
        HM_LOCAL(hm_buf, reason);
        bool is_from_role = own.has_role_addresses &&
                            (own.sets[i].type == HM_DNS_A || own.sets[i].type == HM_DNS_AAAA);
        if (!is_from_role && hm_dns_name_change_hidden(dns, hm_bytes_of_text(zone), within,
                                                       own.sets[i].type, true, &reason)) {
            hm_buf_append(why, reason.data, types->size ? 0 : reason.size);
            hm_buf_printf(types, "%s%s", types->size ? ", " : "",
                          HM_DNS_TYPE_TEXT(own.sets[i].type));
        }
    }
    return types->size > 0;
}

/* Logs a warning, once, if the static records at a name are shadowed. */
static void warn_if_shadowed(struct hm_dns *dns, const char *zone, struct hm_bytes within)
{
    HM_LOCAL(hm_buf, types);
    HM_LOCAL(hm_buf, why);
    HM_LOCAL(hm_buf, line);
    struct hm_buf *reported = &dns->shadowed_records->reported;
    bool hidden = list_hidden(dns, zone, within, &types, &why);
    hm_buf_printf(&line, "%s %.*s\n", zone, HM_TEXT(within));
    uint8_t *at =
        reported->size ? memmem(reported->data, reported->size, line.data, line.size) : NULL;
    if (at && !hidden) {
        HM_REMOVE(reported->data, reported->size, (size_t)(at - reported->data), line.size);
    } else if (hidden && !at) {
        if (reported->size > REPORTED_BYTES_MAX) {
            hm_buf_clear(reported);
        }
        hm_buf_append(reported, line.data, line.size);
        hm_module_log(dns->ctx, HM_LOG_WARN, "records not served", "zone=%s reason=\"%.*s\"", zone,
                      HM_TEXT(why));
    }
}

/* Returns the name of a virtual host relative to the zone: "@" for the apex, or an empty name if
 * the virtual host is outside the zone. */
static struct hm_bytes name_within(struct hm_bytes vhost, const char *zone)
{
    size_t tail = strlen(zone) + 1; /* zone name plus the leading dot */
    bool inside = vhost.size > tail && hm_text_is_within(vhost, hm_bytes_of_text(zone));
    return hm_text_is(vhost, zone) ? hm_bytes_of_text("@")
                                   : (struct hm_bytes){vhost.data, inside ? vhost.size - tail : 0};
}

static void on_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    struct hm_dns_rebuild_queue *unchecked = &dns->shadowed_records->unchecked;
    if (dns->complete && note->kind == HM_CHANGE_SERVICE) {
        hm_dns_rebuild_queue_add(unchecked,
                                 &(struct hm_dns_rebuild_item){HM_DNS_SUBJECT_SERVICE, false,
                                                               hm_name_bytes(&note->name)});
    } else if (dns->complete && note->kind == HM_CHANGE_VHOST) {
        hm_dns_rebuild_queue_add(
            unchecked, &(struct hm_dns_rebuild_item){HM_DNS_SUBJECT_NAME, false, note->key});
    }
}

static void check_changed_names(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_shadowed_records *shadowed = dns->shadowed_records;
    struct hm_dns_rebuild_item item;
    while (hm_dns_slice_is_open(&shadowed->slice, now) &&
           hm_dns_rebuild_queue_take(&shadowed->unchecked, &item)) {
        for (size_t i = 0; i < dns->zones.count && dns->complete; i++) {
            const char *zone = dns->zones.items[i].name;
            struct hm_bytes within =
                item.subject == HM_DNS_SUBJECT_SERVICE ? item.text : name_within(item.text, zone);
            if (within.size) {
                warn_if_shadowed(dns, zone, within);
            }
        }
        shadowed->slice.done += dns->zones.count * HM_DNS_NAME_WORK;
    }
}

static hm_ms check_deadline(const struct hm_dns *dns)
{
    return hm_dns_rebuild_queue_is_empty(&dns->shadowed_records->unchecked) ? HM_NEVER : 0;
}

/* ---- warnings for `hivemind announce` ---- */

static void warn_of_name(struct hm_dns *dns, const char *zone, struct hm_bytes within,
                         struct hm_buf *out)
{
    HM_LOCAL(hm_buf, types);
    HM_LOCAL(hm_buf, why);
    HM_LOCAL(hm_buf, name);
    if (!hm_text_is(within, "@")) {
        hm_buf_printf(&name, "%.*s.", HM_TEXT(within));
    }
    hm_buf_append_text(&name, zone);
    if (list_hidden(dns, zone, within, &types, &why)) {
        hm_buf_printf(out,
                      "%.*s has static %.*s records, which are not served while the service uses "
                      "that name. Announce the service under another name, or give static records "
                      "precedence with `sources: [records, cluster]` in the zone's settings\n",
                      HM_TEXT(name), HM_TEXT(types));
    }
    hm_buf_clear(&why);
    if (hm_dns_name_is_below_dname(dns, zone, within, &why)) {
        hm_buf_printf(out, "%.*s does not resolve: %.*s\n", HM_TEXT(name), HM_TEXT(why));
    }
}

static void note_instance(void *context, const struct hm_module_instance *)
{
    *(bool *)context = true;
}

/* Warns if a service's name is also another service's virtual host. The service name wins, unless
 * the virtual host is declared. */
static void warn_of_name_conflict(const struct hm_dns *dns, const char *zone,
                                  struct hm_bytes within, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, vhost);
    struct hm_name service, owner;
    bool is_service = false, has_owner = false; /* an offline owner needs `--take-over` */
    hm_buf_printf(&vhost, "%.*s.%s", HM_TEXT(within), zone);
    if (hm_name_set(&service, (const char *)within.data, within.size) &&
        hm_module_vhost(dns->ctx, hm_buf_view(&vhost), &owner) &&
        !hm_name_equal_nocase(&owner, &service)) {
        hm_module_instances(dns->ctx, &service, note_instance, &is_service);
        hm_module_instances(dns->ctx, &owner, note_instance, &has_owner);
    }
    if (!is_service) {
        return;
    }
    HM_LOCAL(hm_buf, line);
    if (hm_dns_cluster_is_declared(dns->ctx, hm_buf_text(&vhost))) {
        hm_buf_printf(&line,
                      "%.*s is a declared site %s%s, so the name does not resolve to the "
                      "instances of service %s. Their SRV records are not affected\n",
                      HM_TEXT(vhost),
                      hm_site_owner_is_service(&owner) ? "of service " : "that only redirects",
                      hm_site_shown_service(&owner).text, service.text);
    } else if (has_owner) {
        hm_buf_printf(
            &line,
            "%.*s is a virtual host of service %s, but the name resolves to the instances of "
            "service %s instead of nginx. Announce %s under another name\n",
            HM_TEXT(vhost), owner.text, service.text, service.text);
    }
    /* The service and a virtual host of one announcement can have the same conflict. */
    if (!strstr(hm_buf_text(out), hm_buf_text(&line))) {
        hm_buf_append(out, line.data, line.size);
    }
}

/* Warns if a virtual host is in a secondary zone that does not contain its name. */
static void warn_of_copy(const struct hm_dns *dns, const struct hm_dns_configured_zone *zone,
                         struct hm_bytes vhost, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_name name;
    if (zone->sources == HM_DNS_SOURCES_SECONDARY &&
        hm_dns_name_parse(hm_dns_copy_text(&arena, vhost), &name) == HM_OK) {
        urcu_qsbr_thread_online();
        const struct hm_dns_zone *served = hm_dns_map_zone_of(dns->synthesis.build->map, &name);
        const struct hm_dns_image *image = served ? hm_dns_zone_signed(served) : NULL;
        bool exists = !image;
        if (image) {
            struct hm_dns_image_match found;
            HM_LOCAL(hm_buf, wildcard);
            hm_dns_image_look_up(image, hm_dns_name_bytes(&name), &found);
            hm_buf_append(&wildcard, "\1*", 2);
            hm_buf_append(&wildcard, found.encloser.data, found.encloser.size);
            exists = found.at || found.cut || hm_dns_image_find(image, hm_buf_view(&wildcard));
        }
        urcu_qsbr_thread_offline();
        if (!exists) {
            hm_buf_printf(out,
                          "%.*s does not resolve: %s is a secondary zone that does not contain "
                          "this name. Add the name on the primary server\n",
                          HM_TEXT(vhost), zone->name);
        }
    }
}

static bool answer_announced(struct hm_dns *dns, const struct hm_role_request *request)
{
    struct hm_bytes rest = request->body;
    HM_LOCAL(hm_buf, lines);
    bool is_before = request->number == HM_DNS_REQUEST_CLAIMS;
    if ((request->number != HM_DNS_REQUEST_ANNOUNCED && !is_before) || !dns->complete) {
        return false;
    }
    struct hm_bytes name;
    for (size_t count = 0; count < ANNOUNCED_MAX && hm_text_line(&rest, &name); count++) {
        bool is_service = count == 0;
        if (is_before && !is_service && hm_module_vhost_is_denied(dns->ctx, name, &lines)) {
            hm_put_u8(&lines, '\n');
        }
        for (size_t i = 0; i < dns->zones.count && !is_before; i++) {
            const char *zone = dns->zones.items[i].name;
            struct hm_bytes within = is_service ? name : name_within(name, zone);
            if (within.size && within.size < HM_DNS_NAME_TEXT_BYTES) {
                warn_of_name(dns, zone, within, &lines);
                warn_of_name_conflict(dns, zone, within, &lines);
            }
            if (within.size && !is_service) {
                warn_of_copy(dns, &dns->zones.items[i], name, &lines);
            }
        }
    }
    hm_module_reply(dns->ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&lines)});
    return true;
}

static void free_state(struct hm_dns *dns)
{
    hm_buf_fini(&dns->shadowed_records->reported);
    hm_dns_rebuild_queue_fini(&dns->shadowed_records->unchecked);
}

const struct hm_dns_subsystem hm_dns_subsystem_shadowed_records = {
    .keeps = HM_DNS_STATE(shadowed_records),
    .changed = on_change,
    .requested = answer_announced,
    .tick = check_changed_names,
    .deadline = check_deadline,
    .fini = free_state,
};
