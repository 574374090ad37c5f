#include "core/state/permits.h"

#include "core/state/state_internal.h"
#include "core/wire/role_ask.h"

#include <stdio.h>
#include <string.h>

bool hm_roles_have(const struct hm_label *roles, uint32_t count, const char *role)
{
    return HM_FIND(roles, count, one, hm_name_is(&one->name, role)) != NULL;
}

void hm_role_set_add(struct hm_role_set *set, const struct hm_label *roles, uint32_t count)
{
    HM_EACH(roles, count, role) {
        if (set->count < HM_PERMIT_ROLES_MAX &&
            !hm_roles_have(set->items, set->count, role->name.text)) {
            set->items[set->count++] = *role;
        }
    }
}

/* Every role but host may carry feed `state`: the log does not know which ones need it. */
static bool is_plain_host(const struct hm_member *member)
{
    return !HM_FIND(member->roles, member->roles_count, role,
                    !hm_name_is(&role->name, HM_ROLE_HOST));
}

bool hm_permits_needs_state(const struct hm_member *member)
{
    return member->feeds && is_plain_host(member);
}

struct hm_role_set hm_permits_wanted(const struct hm_member *member)
{
    struct hm_role_set wanted = {.count = 0};
    hm_role_set_add(&wanted, member->roles, member->roles_count);
    if (hm_permits_needs_state(member)) {
        wanted.items[wanted.count++].name = hm_name_of(HM_ROLE_STATE);
    }
    return wanted;
}

bool hm_permits_put_lacking(const struct hm_member *wanted, const struct hm_member *has,
                            struct hm_buf *out)
{
    struct hm_role_set roles = hm_permits_wanted(wanted);
    size_t before = out->size;
    HM_EACH(roles.items, roles.count, role) {
        const char *name = role->name.text;
        if (!hm_member_has_role(has, name) && !(has->feeds && strcmp(name, HM_ROLE_STATE) == 0)) {
            hm_buf_printf(out, " %s", name);
        }
    }
    return out->size > before;
}

/* ---- the records ---- */

bool hm_state_is_secure(const struct hm_state *state)
{
    return hm_records_of(&state->view.records, HM_SCOPE_PERMITS, hm_bytes_of_text("secure"));
}

struct hm_range hm_permits_range(const struct hm_view *view, const char *word)
{
    struct hm_name scope = hm_name_of(HM_SCOPE_PERMITS);
    char first[16];
    char behind[16];
    snprintf(first, sizeof first, "%s/", word);
    snprintf(behind, sizeof behind, "%s%c", word, '/' + 1);
    return (struct hm_range){hm_records_after(&view->records, &scope, hm_bytes_of_text(first)),
                             hm_records_after(&view->records, &scope, hm_bytes_of_text(behind))};
}

bool hm_permits_read(const struct hm_record *record, struct hm_arena *arena, struct hm_permit *out,
                     struct hm_id *key)
{
    const size_t digits = 2 * sizeof key->bytes;
    struct hm_message message;
    if (!record || hm_message_decode_only(record->value, HM_MSG_permit, arena, &message) != HM_OK) {
        return false;
    }
    *out = message.permit;
    return !key ||
           (record->key.size > digits &&
            hm_id_parse((const char *)record->key.data + record->key.size - digits, digits, key));
}

bool hm_permits_find(const struct hm_view *view, const char *word, const struct hm_id *id,
                     struct hm_arena *arena, struct hm_permit *out)
{
    char key[16 + HM_ID_TEXT_BYTES];
    snprintf(key, sizeof key, "%s%s%s", word, id ? "/" : "", id ? HM_ID_TEXT(id) : "");
    return hm_permits_read(hm_records_of(&view->records, HM_SCOPE_PERMITS, hm_bytes_of_text(key)),
                           arena, out, NULL);
}

bool hm_permits_is_key_id(const struct hm_name *name)
{
    return name->size == HM_ID_TEXT_BYTES - 1 && strncmp(name->text, "00000000", 8) == 0;
}

bool hm_permits_is_revoked(const struct hm_view *view, const struct hm_id *id)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit permit;
    struct hm_id key = hm_key_id_in(id);
    return hm_permits_find(view, "key", &key, &arena, &permit) && permit.revoked;
}

bool hm_permits_is_successor(const struct hm_view *view, const struct hm_member *member,
                             const struct hm_id *id, const struct hm_addr *addr)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit own;
    struct hm_permit by;
    struct hm_id key = hm_key_id_in(&member->id);
    struct hm_id former = hm_key_id_in(id);
    return !hm_permits_find(view, "key", &key, &arena, &own) || hm_id_equal(&key, &former) ||
           hm_addr_same_ip(addr, &member->addr) ||
           (hm_name_equal_nocase(&own.name, &member->name) &&
            hm_permits_find(view, "key", &own.by, &arena, &by) &&
            hm_roles_have(by.roles, by.roles_count, "control"));
}

bool hm_permits_restrict(const struct hm_view *view, const struct hm_member *asker,
                         struct hm_role_set *roles, struct hm_member *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_id key = hm_key_id_in(&asker->id);
    struct hm_permit own;
    struct hm_permit all;
    struct hm_role_set allowed = {.count = 0};
    if (!hm_permits_find(view, "key", &key, &arena, &own) || own.revoked ||
        !hm_permits_find(view, "secure", NULL, &arena, &all)) {
        return false;
    }
    hm_role_set_add(&allowed, own.roles, own.roles_count);
    hm_role_set_add(&allowed, all.roles, all.roles_count);
    if (hm_roles_have(own.roles, own.roles_count, "control")) { /* it could allow them to itself */
        allowed = hm_permits_wanted(asker);
    }
    roles->count = 0;
    HM_EACH(asker->roles, asker->roles_count, role) {
        hm_role_set_add(roles, role,
                        hm_roles_have(allowed.items, allowed.count, role->name.text) &&
                            !hm_name_is(&role->name, HM_ROLE_LITE));
    }
    /* Without nginx this word would count as a role, and give a plain host all records. */
    bool has_nginx = hm_roles_have(roles->items, roles->count, "nginx");
    HM_KEEP(roles->items, roles->count, role,
            has_nginx || !hm_name_is(&role->name, HM_NGINX_NO_SITES));
    *out = *asker;
    out->roles = roles->items;
    out->roles_count = roles->count;
    if (is_plain_host(out) && !hm_roles_have(allowed.items, allowed.count, HM_ROLE_STATE)) {
        out->feeds = 0;
    }
    return true;
}
