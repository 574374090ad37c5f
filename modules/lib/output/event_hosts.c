#include "modules/lib/output/event_hosts.h"

#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/service/traffic_split.h"
#include "core/sites/service_pause.h"
#include "core/state/view/members.h"
#include "core/state/view/view.h"
#include "modules/lib/output/host_changes.h"

#include <strings.h>

#define ID_DIGITS 8 /* enough to distinguish hosts; --format json has the complete id */

static struct hm_event_host *find_host(const struct hm_event_hosts *hosts, const struct hm_id *id)
{
    uint32_t at = HM_INDEX_FIND(&hosts->by_id, hm_hash_id(0, id), slot,
                                hm_id_equal(&hosts->items[slot].id, id));
    return at == HM_INDEX_END ? NULL : &hosts->items[at];
}

void hm_event_hosts_note(struct hm_event_hosts *hosts, const struct hm_id *id,
                         const struct hm_name *name)
{
    struct hm_event_host *host = find_host(hosts, id);
    if (!host) {
        hm_index_add(&hosts->by_id, hm_hash_id(0, id), (uint32_t)hosts->count);
        host = &HM_APPEND(hosts->items, hosts->count);
        *host = (struct hm_event_host){.id = *id};
    }
    host->name = *name;
}

void hm_event_hosts_note_members(struct hm_event_hosts *hosts,
                                 const struct hm_members_reply *members)
{
    HM_EACH(members->members, members->members_count, view) {
        hm_event_hosts_note(hosts, &view->member.id, &view->member.name);
    }
}

static void learn_name(struct hm_event_hosts *hosts, const struct hm_message *body)
{
    const struct hm_member *member = hm_event_member(body);
    if (member) {
        hm_event_hosts_note(hosts, &member->id, &member->name);
    } else if (body->kind == HM_MSG_member_started) {
        hm_event_hosts_note(hosts, &body->member_started.id, &body->member_started.name);
    } else if (body->kind == HM_MSG_lite_kept) {
        hm_event_hosts_note(hosts, &body->lite_kept.lite.id, &body->lite_kept.lite.name);
    } else if (body->kind == HM_MSG_lite_gone) {
        hm_event_hosts_note(hosts, &body->lite_gone.id, &body->lite_gone.name);
    }
}

const struct hm_name *hm_event_hosts_name(const struct hm_event_hosts *hosts,
                                          const struct hm_id *id)
{
    const struct hm_event_host *host = find_host(hosts, id);
    return host ? &host->name : NULL;
}

void hm_event_hosts_put_name(const struct hm_event_hosts *hosts, const struct hm_id *id,
                             struct hm_buf *out)
{
    const struct hm_name *name = hm_event_hosts_name(hosts, id);
    if (name) {
        hm_buf_append_text(out, name->text);
    } else {
        hm_buf_printf(out, "host %.*s (name no longer known)", ID_DIGITS, HM_ID_TEXT(id));
    }
}

/* The host that an event is about; zero: none. */
static struct hm_id subject_of(const struct hm_message *body)
{
    const struct hm_member *member = hm_event_member(body);
    if (member) {
        return member->id;
    }
    switch (body->kind) {
    case HM_MSG_member_started:
        return body->member_started.id;
    case HM_MSG_host_changed:
        return body->host_changed.state.host;
    case HM_MSG_host_removed:
        return body->host_removed.host;
    case HM_MSG_lite_kept:
        return body->lite_kept.lite.id;
    case HM_MSG_lite_gone:
        return body->lite_gone.id;
    default:
        return (struct hm_id){0};
    }
}

const struct hm_name *hm_event_hosts_subject(const struct hm_event_hosts *hosts,
                                             const struct hm_event *event,
                                             const struct hm_message *body)
{
    struct hm_id id = subject_of(body);
    return hm_event_hosts_name(hosts, hm_id_is_none(&id) ? &event->origin : &id);
}

/* ---- services ---- */

uint64_t hm_event_hosts_service(const char *service)
{
    struct hm_name name = hm_name_of(service);
    return hm_hash_name_nocase(&name);
}

static void add_concerned(struct hm_event_hosts *hosts, uint64_t service)
{
    if (!HM_FIND(hosts->concerned, hosts->concerned_count, one, *one == service)) {
        HM_APPEND(hosts->concerned, hosts->concerned_count) = service;
    }
}

/* Returns an empty configuration if the bytes are invalid. */
static struct hm_host_config decode_config(struct hm_bytes bytes, struct hm_arena *arena)
{
    struct hm_message message;
    if (hm_message_decode_only(bytes, HM_MSG_host_config, arena, &message) != HM_OK) {
        return (struct hm_host_config){};
    }
    hm_message_make_plain(&message, arena);
    return message.host_config;
}

static void add_changed_services(struct hm_event_hosts *hosts, const struct hm_host_config *config)
{
    for (size_t i = 0; i < json_array_size(hosts->changes); i++) {
        const json_t *service = json_object_get(json_array_get(hosts->changes, i), "service");
        if (service) {
            add_concerned(hosts, hm_event_hosts_service(json_string_value(service)));
            continue;
        }
        /* The addresses and tags of a host apply to all its instances. */
        HM_EACH(config->services, config->services_count, one) {
            add_concerned(hosts, hm_hash_name_nocase(&one->name));
        }
    }
}

/* Records a host's new services (none if `state` is NULL), and lists the differences. */
static void learn_config(struct hm_event_hosts *hosts, const struct hm_id *id,
                         const struct hm_host_state *state)
{
    struct hm_event_host unnamed = {};
    struct hm_event_host *host = find_host(hosts, id);
    host = host ? host : &unnamed;
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, name);
    const struct hm_bytes bytes = state ? state->config : (struct hm_bytes){};
    const struct hm_host_config before = decode_config(host->config, &arena);
    const struct hm_host_config after = decode_config(bytes, &arena);
    hm_event_hosts_put_name(hosts, id, &name);
    hosts->changes =
        hm_host_changes_list(hm_buf_text(&name), host->is_known ? &before : nullptr,
                             state ? &after : nullptr, host->departure ? host->departure : "");
    if (!host->is_known) {
        add_concerned(hosts, 0);
    }
    add_changed_services(hosts, &after);
    if (host != &unnamed) {
        hm_bytes_free(host->config);
        host->config = hm_bytes_copy(bytes);
        host->is_known = true;
    }
}

static void learn_membership(struct hm_event_host *host, const struct hm_message *body)
{
    switch (body->kind) {
    case HM_MSG_member_joined:
    case HM_MSG_lite_kept:
        host->is_known = true; /* the host is new, so no earlier event has added services */
        host->departure = nullptr;
        break;
    case HM_MSG_member_failed:
        host->departure = "the host has failed";
        break;
    case HM_MSG_member_stopped:
        host->departure = "the host was shut down";
        break;
    case HM_MSG_member_left:
        host->departure = "the host has left";
        break;
    case HM_MSG_lite_gone:
        host->departure = body->lite_gone.expired ? "the lease has expired" : nullptr;
        break;
    default:
        break;
    }
}

/* Marks the service of a split or a pause, or the service for which a virtual host is granted or
 * reserved. */
static void learn_record(struct hm_event_hosts *hosts, const struct hm_change *change)
{
    struct hm_vacant_vhost vacant;
    struct hm_name owner = {0};
    if (hm_name_is(&change->scope, "vhosts")) {
        (void)!hm_name_set(&owner, (const char *)change->value.data, change->value.size);
    } else if (hm_name_is(&change->scope, "vhosts_reserved") &&
               hm_view_read_reserved(change->value, &vacant)) {
        owner = vacant.service;
    } else if (hm_name_is(&change->scope, HM_SCOPE_SPLITS) ||
               hm_name_is(&change->scope, HM_SCOPE_PAUSES)) {
        (void)!hm_name_set(&owner, (const char *)change->key.data, change->key.size);
    }
    if (owner.size) {
        add_concerned(hosts, hm_hash_name_nocase(&owner));
    }
}

void hm_event_hosts_note_index(struct hm_event_hosts *hosts, uint64_t index)
{
    if (index != hosts->index + 1) {
        hm_site_history_fini(&hosts->sites);
    }
    hosts->index = index;
}

void hm_event_hosts_learn(struct hm_event_hosts *hosts, const struct hm_message *body)
{
    struct hm_id id = subject_of(body);
    learn_name(hosts, body);
    hm_site_history_learn(&hosts->sites, body);
    struct hm_event_host *host = find_host(hosts, &id);
    if (host) {
        learn_membership(host, body);
    }
    json_decref(hosts->changes);
    hosts->changes = nullptr;
    hosts->concerned_count = 0;
    switch ((int)body->kind) {
    case HM_MSG_record_changed:
        learn_record(hosts, &body->record_changed.change);
        break;
    case HM_MSG_records_changed:
        for (uint32_t i = 0; i < body->records_changed.changes_count; i++) {
            learn_record(hosts, &body->records_changed.changes[i]);
        }
        break;
    case HM_MSG_host_changed:
        learn_config(hosts, &id, &body->host_changed.state);
        break;
    case HM_MSG_lite_kept:
        learn_config(hosts, &id, &body->lite_kept.state);
        break;
    case HM_MSG_host_removed:
    case HM_MSG_lite_gone:
        learn_config(hosts, &id, NULL);
        break;
    default:
        break;
    }
}

bool hm_event_hosts_concerns(const struct hm_event_hosts *hosts, const char *service)
{
    uint64_t wanted = hm_event_hosts_service(service);
    return HM_FIND(hosts->concerned, hosts->concerned_count, one, *one == wanted || *one == 0);
}

bool hm_event_hosts_wants(struct hm_event_hosts *hosts, const struct hm_event *event,
                          const struct hm_message *body, const char *host, const char *service)
{
    struct hm_name name = hm_name_of(host ? host : "");
    hm_event_hosts_note_index(hosts, event->index);
    hm_event_hosts_learn(hosts, body);
    for (size_t i = json_array_size(hosts->changes); service && i > 0; i--) {
        const json_t *other = json_object_get(json_array_get(hosts->changes, i - 1), "service");
        if (other && strcasecmp(json_string_value(other), service) != 0) {
            json_array_remove(hosts->changes, i - 1);
        }
    }
    const struct hm_name *subject = hm_event_hosts_subject(hosts, event, body);
    return (!service || hm_event_hosts_concerns(hosts, service)) &&
           (!host || (subject && hm_name_equal_nocase(subject, &name)));
}

void hm_event_hosts_fini(struct hm_event_hosts *hosts)
{
    HM_FREE_ALL(hosts->items, hosts->count, host, hm_bytes_free(host->config));
    json_decref(hosts->changes);
    hm_site_history_fini(&hosts->sites);
    hm_free(hosts->concerned);
    hm_index_fini(&hosts->by_id);
    *hosts = (struct hm_event_hosts){0};
}
