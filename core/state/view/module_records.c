/* Implements the record and member functions of hivemind/module.h. The public structs have the
 * same layout as the internal structs, so nothing is copied. */
#include "core/state/view/records.h"

#include <hivemind/module.h>
#include <stddef.h>

#define SAME_FIELD(ours, field, theirs, their_field)                                       \
    _Static_assert(offsetof(struct ours, field) == offsetof(struct theirs, their_field) && \
                       sizeof(((struct ours *)0)->field) ==                                \
                           sizeof(((struct theirs *)0)->their_field),                      \
                   #ours "." #field)
SAME_FIELD(hm_module_record, scope, hm_record, scope);
SAME_FIELD(hm_module_record, key, hm_record, key);
SAME_FIELD(hm_module_record, value, hm_record, value);
SAME_FIELD(hm_module_record, index, hm_record, index);

static const struct hm_module_record *to_public_view(const struct hm_record *record)
{
    return (const struct hm_module_record *)(const void *)record;
}

const struct hm_module_record *hm_module_find_record(const struct hm_records *records,
                                                     const struct hm_name *scope,
                                                     struct hm_bytes key)
{
    return to_public_view(hm_records_find(records, scope, key));
}

size_t hm_module_records_after(const struct hm_records *records, const struct hm_name *scope,
                               struct hm_bytes key)
{
    /* An empty key starts at the first record, whose key may be empty too. */
    return key.size ? hm_records_after(records, scope, key)
                    : hm_records_range(records, scope->text).first;
}

const struct hm_module_record *hm_module_record_at(const struct hm_records *records,
                                                   const struct hm_name *scope, size_t index)
{
    bool exists = index < records->count && hm_name_equal(&records->items[index]->scope, scope);
    return exists ? to_public_view(records->items[index]) : NULL;
}

uint64_t hm_module_scope_version(const struct hm_records *records, const struct hm_name *scope)
{
    return hm_records_version(records, scope);
}

const struct hm_name *hm_module_scope_at(const struct hm_records *records, size_t i)
{
    return i < records->scope_count ? &records->scopes[i].name : NULL;
}

bool hm_module_member_has_role(const struct hm_module_member *member, const char *role)
{
    return HM_FIND(member->roles, member->role_count, one, hm_name_is(one, role)) != NULL;
}
