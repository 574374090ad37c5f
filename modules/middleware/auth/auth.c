/* The `auth` middleware. Restricts writes to the records of shared scopes, and holds the
 * settings for the rules that every node enforces (core/node/runtime/node_permissions.c). Control
 * socket requests are not restricted, because file permissions protect that socket. */
#include "modules/modules.h"

#include "core/base/memory.h"

#define NAMED_MAX 4u /* maximum nodes listed in an error */

static const struct hm_conf_key keys[] = {
    {"writers", HM_CONF_LABEL, HM_CONF_LIST, .live = true, .fallback = "control",
     .help = "roles whose nodes can change the records of shared scopes, whose names do not have "
             "the form ROLE.NAME; must be the same on all control nodes"},
    {"commands", HM_CONF_LABEL, HM_CONF_LIST, .live = true, .absent = "none",
     .help = "additional roles whose nodes can run commands that affect other nodes "
             "(control, " HM_ROLE_DNS " and the role that handles the command always can, but only "
             "control can change a split, a pause, a declared site or the upgrade hold); "
             "must be the same on all nodes"},
};
static const struct hm_conf_schema schema = {keys, HM_COUNT(keys),
                                             "Permissions of cluster members."};

struct auth {
    const struct hm_conf_node *section; /* the role's configuration; NULL: use the defaults */
};

static enum hm_status init_auth(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                                const struct hm_conf_node *, struct hm_buf *)
{
    struct auth *auth = hm_module_state(ctx);
    auth->section = section;
    return HM_OK;
}

static void reload_config(struct hm_module_ctx *ctx, const struct hm_conf_node *section,
                          const struct hm_conf_node *)
{
    struct auth *auth = hm_module_state(ctx);
    auth->section = section;
}

static bool is_writer(const struct auth *auth, const struct hm_module_member *member)
{
    if (!auth->section) {
        return hm_module_member_has_role(member, "control");
    }
    const struct hm_conf_node *role = hm_conf_first(auth->section, "writers");
    while (role && !hm_module_member_has_role(member, role->text)) {
        role = role->next;
    }
    return role != NULL;
}

/* Replies with the nodes on which the request would be allowed. This preempts the node's generic
 * rejection. */
static void answer_who_may(struct hm_module_ctx *ctx, const struct hm_request *request)
{
    const struct hm_module_member *member;
    HM_LOCAL(hm_buf, reason);
    size_t named = 0;
    size_t cursor = 0;
    hm_buf_append_text(&reason,
                       "only nodes with a role listed in auth.writers can change records: ");
    while (named < NAMED_MAX && (member = hm_module_next_member(ctx, &cursor))) {
        if (is_writer(hm_module_state(ctx), member)) {
            hm_buf_printf(&reason, "%s%s", named++ ? ", " : "run the command on ",
                          member->name.text);
        }
    }
    hm_buf_append_text(&reason, named ? "" : "no member has such a role");
    hm_module_reply(ctx, hm_request_token(request),
                    &(struct hm_reply){.status = HM_DENIED, .reason = hm_buf_view(&reason)});
}

/* Checks every write request, including forwarded requests such as a zone removal, so that an
 * unauthorized member gets the error before the confirmation prompt. */
static enum hm_status check_request(struct hm_module_ctx *ctx, const struct hm_request *request)
{
    char text[HM_ID_TEXT_BYTES];
    struct hm_id from = hm_request_from(request);
    struct hm_id writer;
    if (hm_id_is_none(&from) || !hm_request_writes(request, &writer)) {
        return HM_OK;
    }
    const struct hm_module_member *member = hm_module_find_member(ctx, &writer);
    if (member && is_writer(hm_module_state(ctx), member)) {
        return HM_OK;
    }
    const char *name = hm_request_name(request);
    hm_module_log(ctx, HM_LOG_WARN, "request denied", "kind=%s from=%s",
                  strcmp(name, "submit") == 0 ? "request_write" : name,
                  hm_id_format(&writer, text));
    answer_who_may(ctx, request);
    return HM_DENIED;
}

const struct hm_module hm_auth_module = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_MIDDLEWARE,
    .name = "auth",
    .schema = &schema,
    .state_size = sizeof(struct auth),
    .init = init_auth,
    .reload = reload_config,
    .request = check_request,
};
