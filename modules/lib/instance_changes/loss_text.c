#include "modules/lib/instance_changes/loss_text.h"

#include "core/service/availability_text.h"
#include "core/service/instance_selector.h"
#include "modules/lib/instance_changes/change_forecast.h"

/* ---- warnings ---- */

/* Appends how to undo the loss of a site's last instance. `announce` prints this advice too, so the
 * advice names the option that makes the difference. */
static void advise_on_lost_site(const struct hm_name *service, const struct hm_loss *loss,
                                struct hm_buf *out)
{
    hm_buf_printf(out, "To restore the site, announce %s ", service->text);
    if (loss->target == HM_TARGET_DECLARED_SITE) {
        hm_buf_append_text(out, "without --vhost");
    } else {
        hm_buf_printf(out, "with --vhost %.*s", HM_TEXT(loss->vhost));
    }
}

/* Appends the command that ends exactly this drain. */
static void advise_on_drain(const struct hm_change_instance *drain, struct hm_buf *out)
{
    hm_buf_append_text(out, "To end the drain, run `hivemind undrain");
    if (drain->service.size) {
        hm_put_u8(out, ' ');
        hm_instance_selector_write(drain, out);
    }
    hm_put_u8(out, '`');
}

void hm_loss_describe(const struct hm_message *request, const struct hm_name *service,
                      const struct hm_loss *loss, struct hm_buf *out)
{
    hm_buf_printf(out, "no instance of %s is left", service->text);
    if (loss->vhost.size) {
        hm_buf_printf(out, " for %.*s, so the site is unavailable", HM_TEXT(loss->vhost));
    } else {
        hm_buf_append_text(out, " for new clients, so the service is unavailable");
    }
    if (loss->cause == HM_CAUSE_DRAINED && hm_change_is_drain(request)) {
        hm_buf_printf(out, ": %s. ", hm_cause_text(loss->cause));
        advise_on_drain(&request->change_instance, out);
    } else if (loss->cause != HM_CAUSE_NO_INSTANCE) {
        hm_buf_printf(out, ": %s. %s", hm_cause_text(loss->cause), hm_cause_remedy(loss->cause));
    } else if (loss->vhost.size) {
        hm_buf_append_text(out, ". ");
        advise_on_lost_site(service, loss, out);
    }
    hm_put_u8(out, '\n');
}

void hm_route_loss_describe(const struct hm_name *service, const struct hm_loss *loss,
                            struct hm_bytes path, struct hm_buf *out)
{
    const char *reason = loss->cause == HM_CAUSE_NO_INSTANCE ? "no instance without --vhost is left"
                                                             : hm_cause_text(loss->cause);
    hm_buf_printf(out, "the %s %.*s%.*s to service %s is unavailable: %s\n",
                  path.size ? "route" : "login of", HM_TEXT(loss->vhost), HM_TEXT(path),
                  service->text, reason);
}

void hm_wildcard_loss_describe(const struct hm_loss *loss, struct hm_buf *out)
{
    hm_buf_printf(
        out, "site %.*s takes precedence over a working wildcard, but is unavailable: %s. %s\n",
        HM_TEXT(loss->vhost), hm_cause_text(loss->cause), hm_cause_remedy(loss->cause));
}

static void describe_undecided(const struct hm_outage *undecided, struct hm_buf *out)
{
    hm_buf_append_text(out, "nginx keeps its rules from before the restore for ");
    if (hm_name_is_vhost(undecided->vhost)) {
        hm_buf_printf(out, "the site %.*s", HM_TEXT(undecided->vhost));
    } else {
        hm_buf_printf(out, "the split of %s", undecided->service.text);
    }
    hm_buf_append_text(out, ", so the effect on clients is unknown. Decide which rules apply: "
                            "`hivemind doctor` prints the commands");
}

void hm_undecided_losses_describe(const struct hm_outage *undecided, struct hm_buf *out)
{
    describe_undecided(undecided, out);
    hm_put_u8(out, '\n');
}

/* ---- errors ---- */

void hm_split_outage_describe(const struct hm_name *service, const struct hm_split *split,
                              struct hm_bytes site, struct hm_bytes path, struct hm_buf *out)
{
    hm_buf_printf(out,
                  "the change remains in effect, but %.*s%.*s is unavailable, because the split ",
                  HM_TEXT(site.size ? site : hm_name_bytes(service)), HM_TEXT(path));
    hm_split_describe(split, out);
    hm_buf_printf(out,
                  " lists none of its working instances. List their version with `hivemind split "
                  "%s TAG=PERCENT..`, or run `hivemind split %s --clear`, or restore an instance "
                  "with a listed tag",
                  service->text, service->text);
}

/* ---- refusals ---- */

void hm_split_refusal_describe(const struct hm_name *service, const struct hm_split *split,
                               struct hm_bytes site, struct hm_bytes path, struct hm_buf *out)
{
    const char *name = service->text;
    hm_buf_printf(
        out,
        "cannot change the instances of %s: %.*s%.*s would become unavailable, because the split ",
        name, HM_TEXT(site.size ? site : hm_bytes_of_text("the service")), HM_TEXT(path));
    hm_split_describe(split, out);
    hm_buf_printf(out,
                  " would list none of its working instances. First add the new tag with "
                  "`hivemind split %s ",
                  name);
    hm_split_describe(split, out);
    hm_buf_printf(
        out, " TAG=0`, or run `hivemind split %s --clear`. If the other instances are previews",
        name);
}

void hm_replacement_refusal_describe(const struct hm_announce *announce, struct hm_bytes targets,
                                     struct hm_buf *out)
{
    hm_buf_printf(out,
                  "cannot replace %s on port %u: no working instance would remain for %.*s. An "
                  "instance with --vhost serves only the names that it lists, and with --internal "
                  "only if they have an allowlist. An instance without --vhost serves only the "
                  "declared names. Change these options, or first provide another working "
                  "instance. To accept the outage",
                  announce->service.text, announce->port, HM_TEXT(targets));
}

void hm_undecided_refusal_describe(const struct hm_name *service, const struct hm_outage *undecided,
                                   struct hm_buf *out)
{
    hm_buf_printf(out, "cannot change the instances of %s: ", service->text);
    describe_undecided(undecided, out);
    hm_buf_append_text(out, ". To proceed without a decision");
}
