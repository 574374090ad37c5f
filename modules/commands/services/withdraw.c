/* `hivemind withdraw`: removes the instances of a service, their generated files and their blocks.
 */
#include "modules/commands/services/commands.h"
#include "modules/commands/services/declared_services.h"
#include "modules/commands/services/propagation_output.h"

#include <stdio.h>
#include <unistd.h>

static bool is_unknown_service(const struct hm_message *reply)
{
    return reply->kind == HM_MSG_answer && reply->answer.status == HM_NOT_FOUND;
}

/* The request also follows the deletion of a file, because it ends the drain. With `may_be_gone`, a
 * service without an instance is no error, and the report is that of the node's current services.
 */
static int send_withdrawal(struct hm_invocation *invocation, struct hm_change_effect *effect,
                           bool may_be_gone, bool *is_applied)
{
    const struct hm_message *request = invocation->own;
    const char *service = request->change_instance.service.text;
    struct hm_message reply;
    const int code = hm_change_send(invocation, request, &reply);
    *is_applied = false;
    if (code != EXIT_OK) {
        return code;
    }
    if (may_be_gone && is_unknown_service(&reply) &&
        !hm_await_publication(&invocation->client, &reply)) {
        hm_print_error("the node does not confirm that %s is withdrawn. Run `hivemind status`",
                       service);
        return EXIT_FAILED;
    }
    *is_applied = hm_change_is_applied(&reply);
    if (*is_applied) {
        hm_change_effect_measure(effect, &invocation->client, request, &reply.change_report);
    }
    return hm_change_print(invocation, request, &reply, effect, service, " withdrawn,");
}

/* A block stays while an nginx node may still send requests to its port. */
static int delete_blocks(struct hm_config_reload *reload, const struct hm_name *service, int code)
{
    if (code == EXIT_OK) {
        hm_config_reload_release_blocks(reload);
        return hm_config_reload_report(reload, service);
    }
    if (HM_FIND(reload->sync.outcomes, reload->sync.outcome_count, outcome,
                outcome->result == HM_BLOCK_WAITING &&
                    hm_name_equal_nocase(&outcome->service, service))) {
        (void)fflush(stdout); /* errors follow the report */
        hm_print_error("nginx keeps the port of %s open until this command succeeds",
                       service->text);
    }
    return code;
}

static int withdraw_declared(struct hm_invocation *invocation, struct hm_change_effect *effect,
                             const struct hm_change_instance *selector)
{
    HM_LOCAL(hm_declaration, declaration);
    int code = hm_declaration_delete(&declaration, &invocation->client, &selector->service,
                                     selector->port);
    if (code != EXIT_OK) {
        return code;
    }
    code = hm_declaration_activate(&declaration);
    if (code != EXIT_OK) {
        hm_declaration_undo(&declaration);
        return code;
    }
    bool is_applied;
    code = send_withdrawal(invocation, effect, true, &is_applied);
    return delete_blocks(&declaration.reload, &selector->service, code);
}

/* The service may have a block of release 3.0, or a block that an earlier withdrawal had to keep.
 */
static int withdraw_announced(struct hm_invocation *invocation, struct hm_change_effect *effect,
                              const struct hm_change_instance *selector)
{
    HM_LOCAL(hm_config_reload, reload);
    if (hm_addr_is_none(&selector->address)) {
        hm_config_reload_select_blocks(&reload, &invocation->client, &selector->service,
                                       selector->port);
    }
    const bool has_blocks = reload.sync.outcome_count > 0;
    bool is_applied;
    int code = send_withdrawal(invocation, effect, has_blocks, &is_applied);
    if (!has_blocks || !is_applied) {
        return code;
    }
    if (geteuid() != 0) {
        (void)fflush(stdout);
        hm_print_error("warning: nginx still listens for %s, because only root can configure "
                       "nginx. Repeat the command with sudo",
                       selector->service.text);
        return code;
    }
    if (code == EXIT_OK) {
        code = hm_config_reload_begin(&reload, reload.file, &invocation->client);
    }
    if (code == EXIT_OK) { /* another command may have changed the blocks before the lock */
        hm_config_reload_select_blocks(&reload, &invocation->client, &selector->service,
                                       selector->port);
    }
    return delete_blocks(&reload, &selector->service, code);
}

int hm_run_withdraw(struct hm_invocation *invocation)
{
    struct hm_message *request = invocation->own;
    struct hm_change_instance *selector = &request->change_instance;
    selector->timeout_ms = invocation->options.timeout_ms;
    HM_LOCAL(hm_change_effect, effect);
    hm_change_effect_begin(&effect, &invocation->client, &selector->service);
    const bool has_file =
        hm_addr_is_none(&selector->address) &&
        hm_declaration_exists(&invocation->client, &selector->service, selector->port);
    if (hm_change_is_refused(invocation, &effect, request, has_file)) {
        return EXIT_FAILED;
    }
    return has_file ? withdraw_declared(invocation, &effect, selector)
                    : withdraw_announced(invocation, &effect, selector);
}
