#include "core/node/member/joining/join_advice.h"

#include "core/base/words.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/state/authorization/authorization.h"
#include "core/wire/node_conditions.h"

unsigned hm_join_advice_append_token(const struct hm_node *node, bool needs_new_key,
                                     struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message endorsement;
    struct hm_name machine;
    if (!needs_new_key && hm_authorization_is_nginx_name(&node->config.name, &machine) &&
        hm_message_decode_only(hm_trust_endorsement(node), HM_MSG_signed_endorsement, &arena,
                               &endorsement) == HM_OK &&
        endorsement.signed_endorsement.endorsement.kind == HM_ENDORSEMENT_NGINX) {
        hm_buf_printf(out, ". On a control node, run `hivemind allow %s nginx`", machine.text);
        return HM_NODE_NEEDS_ALLOW;
    }
    hm_buf_printf(out, ". Run `hivemind token create --name %s` on a control node, then ",
                  node->config.name.text);
    if (node->config.token_file) {
        hm_buf_printf(out, "write the token to %s%s and restart this node", node->config.token_file,
                      needs_new_key ? ", delete " HM_NODE_KEY_FILE " in the data directory," : "");
        return HM_NODE_NEEDS_TOKEN;
    }
    hm_buf_printf(out, "run `hivemind join TOKEN` here, or %sset `token_file`",
                  needs_new_key ? "delete " HM_NODE_KEY_FILE " in the data directory and " : "");
    return HM_NODE_NEEDS_TOKEN | HM_NODE_NEEDS_JOIN;
}

const char *hm_join_advice_obstacle_of(uint16_t status)
{
    switch (status) {
    case HM_UNREACHABLE:
        return "udp";
    case HM_NAME_TAKEN:
        return "name";
    case HM_REMOVED:
    case HM_CONFLICT:
    case HM_BAD_CONFIG:
        return "allow";
    case HM_DENIED:
        return "copy";
    case HM_WRONG_CLUSTER:
        return "cluster";
    default:
        return NULL;
    }
}

const char *hm_join_advice_for_status(enum hm_status status)
{
    switch (status) {
    case HM_BAD_CONFIG:
        return ". Restore that name in the configuration. To rename the machine, then run "
               "`hivemind join --rename NEW TOKEN`";
    case HM_NAME_TAKEN:
        /* The default node name is the host name up to the first dot, which two machines can
         * share. */
        return "; if that is a different machine, give this node a unique name: set `name: NAME` "
               "in its configuration (nginx: `name NAME;`)";
    case HM_EXISTS:
        return "; this node joins when that member leaves or fails";
    case HM_STALE:
        return "; start this node with an empty data directory";
    case HM_WRONG_FEATURE:
        return ": upgrade it";
    default:
        return "";
    }
}

void hm_join_advice_quote_reason(struct hm_bytes reason, bool is_proved, struct hm_buf *out)
{
    size_t end = is_proved ? reason.size : hm_text_before_commands(reason).size;
    hm_buf_printf(out, "%s%s", end && out->size ? "; " : "",
                  end && !is_proved ? HM_UNVERIFIED_REASON : "");
    HM_EACH(reason.data, end, character) {
        hm_put_u8(out, *character == ';' && !is_proved ? ',' : *character);
    }
}
