#include "core/state/authorization/authorization.h"

#include "core/wire/message.h"

#include <hivemind/sites.h>

#include <stdio.h>
#include <string.h>

bool hm_roles_have(const struct hm_label *roles, uint32_t count, const char *role)
{
    return HM_FIND(roles, count, one, hm_name_is(&one->name, role)) != NULL;
}

void hm_role_set_add(struct hm_role_set *set, const struct hm_label *roles, uint32_t count)
{
    HM_EACH(roles, count, role) {
        if (set->count < HM_AUTHORIZATION_ROLES_MAX &&
            !hm_roles_have(set->items, set->count, role->name.text)) {
            set->items[set->count++] = *role;
        }
    }
}

/* Returns true if the member has no role other than host. Any other role may receive feed
 * `state`, because the state machine cannot determine which roles need it. */
static bool is_plain_host(const struct hm_member *member)
{
    return !HM_FIND(member->roles, member->roles_count, role,
                    !hm_name_is(&role->name, HM_ROLE_HOST));
}

static bool needs_state(const struct hm_member *member)
{
    return member->feeds && is_plain_host(member);
}

struct hm_role_set hm_authorization_wanted(const struct hm_member *member)
{
    struct hm_role_set wanted = {.count = 0};
    hm_role_set_add(&wanted, member->roles, member->roles_count);
    if (needs_state(member)) {
        wanted.items[wanted.count++].name = hm_name_of(HM_ROLE_STATE);
    }
    return wanted;
}

bool hm_authorization_append_missing_roles(const struct hm_member *wanted,
                                           const struct hm_member *has, struct hm_buf *out)
{
    struct hm_role_set roles = hm_authorization_wanted(wanted);
    size_t before = out->size;
    HM_EACH(roles.items, roles.count, role) {
        const char *name = role->name.text;
        if (!hm_member_has_role(has, name) && !(has->feeds && strcmp(name, HM_ROLE_STATE) == 0)) {
            hm_buf_printf(out, " %s", name);
        }
    }
    return out->size > before;
}

uint8_t hm_authorization_roles_had(const struct hm_authorization *authorization)
{
    unsigned had = authorization->had;
    if (hm_authorization_allows(authorization, "control")) {
        had |= HM_HAD_CONTROL | HM_HAD_ANY_ROLE;
    }
    bool is_host = hm_authorization_allows(authorization, HM_ROLE_HOST);
    return (uint8_t)(had | (authorization->roles_count > is_host ? HM_HAD_STATE : 0));
}

uint8_t hm_authorization_add_held_roles(const struct hm_authorization *authorization,
                                        struct hm_role_set *set)
{
    hm_role_set_add(set, authorization->held_roles, authorization->held_roles_count);
    HM_EACH(authorization->roles, authorization->roles_count, role) {
        hm_role_set_add(set, role, !hm_name_is(&role->name, HM_ROLE_HOST));
    }
    return set->count == HM_AUTHORIZATION_ROLES_MAX ? HM_HAD_ANY_ROLE : 0;
}

/* ---- reserved names ---- */

#define NGINX_SUFFIX       "-nginx"
#define NGINX_SUFFIX_BYTES (sizeof NGINX_SUFFIX - 1)

struct hm_name hm_authorization_nginx_of(const struct hm_name *machine)
{
    char text[HM_NAME_MAX + 1];
    snprintf(text, sizeof text, "%.*s" NGINX_SUFFIX, (int)(HM_NAME_MAX - NGINX_SUFFIX_BYTES),
             machine->text);
    return hm_name_of(text);
}

bool hm_authorization_is_nginx_name(const struct hm_name *name, struct hm_name *machine)
{
    return name->size > NGINX_SUFFIX_BYTES &&
           strcasecmp(name->text + name->size - NGINX_SUFFIX_BYTES, NGINX_SUFFIX) == 0 &&
           hm_name_set(machine, name->text, name->size - NGINX_SUFFIX_BYTES);
}

/* ---- the records ---- */

struct hm_range hm_authorization_range(const struct hm_view *view, const char *word)
{
    struct hm_name scope = hm_name_of(HM_SCOPE_PERMITS);
    char first[16];
    char behind[16];
    snprintf(first, sizeof first, "%s/", word);
    snprintf(behind, sizeof behind, "%s%c", word, '/' + 1);
    return (struct hm_range){hm_records_after(&view->records, &scope, hm_bytes_of_text(first)),
                             hm_records_after(&view->records, &scope, hm_bytes_of_text(behind))};
}

struct hm_authorization_record_path hm_authorization_path(const char *word,
                                                          const struct hm_name *name)
{
    struct hm_authorization_record_path path;
    snprintf(path.text, sizeof path.text, "%s/%s", word, hm_name_lower(name).text);
    return path;
}

struct hm_authorization_record_path hm_authorization_key_path(const struct hm_id *id)
{
    struct hm_authorization_record_path path;
    struct hm_id key = hm_key_id_in(id);
    snprintf(path.text, sizeof path.text, "key/%s", HM_ID_TEXT(&key));
    return path;
}

struct hm_authorization_record_path hm_authorization_demotion_path(const struct hm_name *name)
{
    struct hm_name machine = *name;
    if (!hm_authorization_is_nginx_name(name, &machine)) {
        /* Shorten a long name as in the name of its nginx instance. */
        struct hm_name nginx = hm_authorization_nginx_of(name);
        (void)hm_authorization_is_nginx_name(&nginx, &machine);
    }
    return hm_authorization_path("demoted", &machine);
}

bool hm_authorization_read(const struct hm_record *record, struct hm_arena *arena,
                           struct hm_authorization *out)
{
    struct hm_message message;
    if (!record ||
        hm_message_decode_only(record->value, HM_MSG_authorization, arena, &message) != HM_OK) {
        return false;
    }
    *out = message.authorization;
    /* Copy the keys, because callers replace records while they still use the decoded values. */
    out->key.public_key = hm_arena_copy(arena, out->key.public_key);
    out->nginx.public_key = hm_arena_copy(arena, out->nginx.public_key);
    return true;
}

bool hm_authorization_get(const struct hm_view *view, struct hm_authorization_record_path path,
                          struct hm_arena *arena, struct hm_authorization *out)
{
    return hm_authorization_read(
        hm_records_of(&view->records, HM_SCOPE_PERMITS, hm_bytes_of_text(path.text)), arena, out);
}

struct hm_authorization hm_authorization_for_nginx_key(const struct hm_authorization *machine,
                                                       struct hm_arena *arena)
{
    struct hm_label *role = hm_arena_alloc(arena, 1, sizeof *role);
    role->name = hm_name_of("nginx");
    return (struct hm_authorization){.name = hm_authorization_nginx_of(&machine->name),
                                     .key = machine->nginx,
                                     .addr = machine->addr,
                                     .roles = role,
                                     .roles_count = 1,
                                     .had = HM_HAD_STATE,
                                     .token = machine->token};
}

bool hm_authorization_of_key(const struct hm_view *view, const struct hm_id *id,
                             struct hm_arena *arena, struct hm_authorization *out)
{
    struct hm_authorization found;
    if (!hm_authorization_get(view, hm_authorization_key_path(id), arena, &found) ||
        (!found.revoked &&
         !hm_authorization_get(view, hm_authorization_path("node", &found.name), arena, &found))) {
        return false;
    }
    *out = hm_id_matches_key(id, &found.nginx.id) ? hm_authorization_for_nginx_key(&found, arena)
                                                  : found;
    return true;
}

/* Finds the machine whose second key has the name STEM-nginx. A stem of the greatest length may be
 * the beginning of a longer name. */
static bool find_nginx_machine(const struct hm_view *view, const struct hm_name *stem,
                               struct hm_arena *arena, struct hm_authorization *out)
{
    struct hm_name scope = hm_name_of(HM_SCOPE_PERMITS);
    struct hm_authorization_record_path path = hm_authorization_path("node", stem);
    if (hm_authorization_get(view, path, arena, out) && !hm_id_is_none(&out->nginx.id)) {
        return true;
    }
    if (stem->size < HM_NAME_MAX - NGINX_SUFFIX_BYTES) {
        return false;
    }
    size_t end = hm_authorization_range(view, "node").end;
    size_t at = hm_records_after(&view->records, &scope, hm_bytes_of_text(path.text));
    while (at < end && hm_authorization_read(view->records.items[at++], arena, out) &&
           strncasecmp(out->name.text, stem->text, stem->size) == 0) {
        if (!hm_id_is_none(&out->nginx.id)) {
            return true;
        }
    }
    return false;
}

bool hm_authorization_of_name(const struct hm_view *view, const struct hm_name *name,
                              struct hm_arena *arena, struct hm_authorization *out)
{
    struct hm_name machine;
    struct hm_authorization found;
    if (hm_authorization_get(view, hm_authorization_path("node", name), arena, out)) {
        return true;
    }
    if (!hm_authorization_is_nginx_name(name, &machine) ||
        !find_nginx_machine(view, &machine, arena, &found)) {
        return false;
    }
    *out = hm_authorization_for_nginx_key(&found, arena);
    return true;
}

bool hm_authorization_is_revoked(const struct hm_view *view, const struct hm_id *id)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization entry;
    return hm_authorization_get(view, hm_authorization_key_path(id), &arena, &entry) &&
           entry.revoked;
}

bool hm_authorization_is_collision(const struct hm_view *view, const struct hm_id *key_id,
                                   struct hm_bytes public_key)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization;
    return hm_authorization_of_key(view, key_id, &arena, &authorization) &&
           !hm_bytes_equal(authorization.key.public_key, public_key);
}

bool hm_authorization_restrict(const struct hm_view *view, const struct hm_member *requester,
                               struct hm_role_set *roles, struct hm_member *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization;
    if (!hm_authorization_of_key(view, &requester->id, &arena, &authorization) ||
        authorization.revoked) {
        return false;
    }
    /* A control node could grant itself any role. */
    bool allows_all_roles = hm_authorization_allows(&authorization, "control");
    bool has_nginx = hm_member_has_role(requester, "nginx") &&
                     (allows_all_roles || hm_authorization_allows(&authorization, "nginx"));
    roles->count = 0;
    HM_EACH(requester->roles, requester->roles_count, role) {
        /* Without nginx, this pseudo-role would give a plain host all records. */
        bool is_allowed =
            hm_name_is(&role->name, HM_NGINX_NO_SITES)
                ? has_nginx
                : allows_all_roles || hm_authorization_allows(&authorization, role->name.text);
        if (is_allowed && !hm_name_is(&role->name, HM_ROLE_LITE)) {
            hm_role_set_add(roles, role, 1);
        }
    }
    *out = *requester;
    out->roles = roles->items;
    out->roles_count = roles->count;
    if (is_plain_host(out) && !allows_all_roles &&
        !hm_authorization_allows(&authorization, HM_ROLE_STATE)) {
        out->feeds = 0;
    }
    return true;
}
