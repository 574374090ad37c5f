#include "core/wire/node_conditions.h"

/* The commands of the next release read these names. */
static const struct {
    unsigned condition;
    const char *name;
} names[] = {
    {HM_NODE_IS_MEMBER, "member"},
    {HM_NODE_IS_JOINING, "joining"},
    {HM_NODE_LACKS_ADDRESS, "no_address"},
    {HM_NODE_HAS_WARNING, "warning"},
    {HM_NODE_IS_PARTITIONED, "partitioned"},
    {HM_NODE_IS_UNAUTHORIZED, "unauthorized"},
    {HM_NODE_MISSED_RESTORE, "missed_restore"},
    {HM_NODE_REVOKED_IN_RESTORE, "revoked_in_restore"},
    {HM_NODE_HAS_EPOCH_CONFLICT, "epoch_conflict"},
    {HM_NODE_NEEDS_ALLOW, "needs_allow"},
    {HM_NODE_NEEDS_TOKEN, "needs_token"},
    {HM_NODE_NEEDS_JOIN, "needs_join"},
    {HM_NODE_NEEDS_UPGRADE, "needs_upgrade"},
};

void hm_node_conditions_print(unsigned conditions, struct hm_buf *out)
{
    const char *separator = "";
    for (size_t i = 0; i < HM_COUNT(names); i++) {
        if (conditions & names[i].condition) {
            hm_buf_printf(out, "%s%s", separator, names[i].name);
            separator = " ";
        }
    }
}

static unsigned parse_names(struct hm_bytes list)
{
    unsigned conditions = 0;
    for (struct hm_bytes word; list.size && (word = hm_text_word(&list)).size;) {
        for (size_t i = 0; i < HM_COUNT(names); i++) {
            conditions |= hm_text_is(word, names[i].name) ? names[i].condition : 0;
        }
    }
    return conditions;
}

bool hm_status_field_is_code(struct hm_bytes key)
{
    return hm_text_is(key, HM_NODE_CONDITIONS_FIELD) ||
           hm_bytes_has_prefix(key, hm_bytes_of_text(HM_CODE_FIELD_PREFIX));
}

struct hm_bytes hm_status_field(const struct hm_status_reply *reply, const char *key)
{
    const struct hm_pair *field =
        HM_FIND(reply->details, reply->details_count, one, hm_text_is(one->key, key));
    return field ? field->value : hm_bytes_of_text("");
}

unsigned hm_node_conditions_read(const struct hm_status_reply *reply)
{
    return parse_names(hm_status_field(reply, HM_NODE_CONDITIONS_FIELD));
}
