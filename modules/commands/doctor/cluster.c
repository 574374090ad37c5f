/* Checks of the node's membership and of the control plane. */
#include "core/base/secrets.h"
#include "core/node/control/restore.h"
#include "core/state/membership/feature_hold.h"
#include "core/wire/legacy_phrases.h"
#include "core/wire/limits.h"
#include "modules/commands/doctor/checks.h"
#include "modules/lib/installed_software/package_manager.h"
#include "modules/lib/installer/request.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define NAMES_BYTES 200u /* limit for a list of names in a finding */

/* Assumes that all machines were installed in the same way as this machine. */
static const char *choose_upgrade_command(void)
{
    return hm_package_is_installed("hivemind")
               ? HM_PACKAGE_UPGRADE_COMMAND "; hivemind doctor  # reports what to restart"
               : "hivemind help upgrade  # describes how to install the new release";
}

static bool has_field_value(struct hm_doctor *doctor, const char *key, const char *value)
{
    const char *reported = hm_doctor_status_field(doctor, key);
    return reported && strcmp(reported, value) == 0;
}

static bool is_member(struct hm_doctor *doctor)
{
    return doctor->conditions & HM_NODE_IS_MEMBER;
}

#define REJOIN_FIX                                                                        \
    "hivemind control rejoin --yes  # discards the changes that only this node has, and " \
    "quarantines its control data"
#define QUARANTINE_LOSS \
    "discards this node's identity and state, whose files move to the .old directory"

/* ---- joining ---- */

/* Appends the command that moves the data directory away, because it has the identity for the
 * old name. The announced services are preserved, unless the directory was cloned from another
 * machine. */
static void append_quarantine_command(struct hm_doctor *doctor, const char *name, bool is_copy,
                                      struct hm_buf *out)
{
    const char *data = (const char *)doctor->location.data.data;
    const char *slash = strrchr(data, '/');
    char path[PATH_MAX];
    hm_buf_printf(out, HM_QUARANTINE, doctor->data_word, doctor->data_word, doctor->data_word);
    snprintf(path, sizeof path, "%s/" HM_RESTORE_ANNOUNCEMENTS, data);
    if (is_copy || access(path, F_OK) != 0) {
        return;
    }
    snprintf(path, sizeof path, "%.*s/%s", slash ? (int)(slash - data) : 0, data, name);
    const char *fresh = hm_conf_is_set(doctor->settings.root, "data_dir")
                            ? doctor->data_word
                            : hm_doctor_shell_quote(doctor, path);
    hm_buf_printf(out,
                  " && install -d -m 700 -o %s %s && cp -p %s.old/" HM_RESTORE_ANNOUNCEMENTS " %s",
                  doctor->user, fresh, doctor->data_word, fresh);
}

/* Proposes another name for the node. */
static void fix_name(struct hm_doctor *doctor, bool is_copy)
{
    const struct hm_conf_node *line = hm_conf_get(doctor->settings.root, "name");
    char name[HM_NAME_MAX + 8];
    HM_LOCAL(hm_buf, quarantine);
    snprintf(name, sizeof name, "%.50s-2", doctor->location.name.text);
    if (is_copy) {
        hm_doctor_fix(doctor, "# Run this only if this machine is the clone. If it is the "
                              "original, stop the clone instead.");
    }
    if (line && line->origin.line) {
        char script[HM_NAME_MAX + 64]; /* replaces the whole line, not a substring */
        snprintf(script, sizeof script, "%us/^name:.*/name: %s/", line->origin.line, name);
        hm_doctor_fix(doctor, "sed -i %s %s", script, line->origin.file);
    } else {
        hm_doctor_fix(doctor, "echo 'name: %s' >> %s", name, doctor->file);
    }
    append_quarantine_command(doctor, name, is_copy, &quarantine);
    hm_doctor_fix_restart_with(doctor, hm_buf_text(&quarantine), QUARANTINE_LOSS);
}

/* Reports that the node gets no response, with the result of a test connection to each peer. */
static void report_unanswered(struct hm_doctor *doctor)
{
    static const char *const results[] = {
        [HM_CONNECTION_ACCEPTED] = "accepts connections",
        [HM_CONNECTION_GREETED] = "responds",
        [HM_CONNECTION_OTHER_KEY] = "has a different cluster key",
        [HM_CONNECTION_REFUSED] = "refuses connections",
        [HM_CONNECTION_SILENT] = "does not respond",
        [HM_CONNECTION_NO_ROUTE] = "is unreachable (no route)",
    };
    const struct hm_neighbor *worst = NULL;
    HM_LOCAL(hm_buf, text);
    hm_buf_append_text(&text, doctor->verdict);
    HM_EACH(doctor->neighbors, doctor->neighbor_count, neighbor) {
        hm_buf_printf(&text, "; %s %s", HM_ADDR_TEXT(&neighbor->addr), results[neighbor->dial]);
        bool worse =
            neighbor->dial != HM_CONNECTION_GREETED && (!worst || neighbor->dial > worst->dial);
        if (worse) {
            worst = neighbor;
        }
    }
    hm_doctor_problem(doctor, "%s", hm_buf_text(&text));
    if (worst && worst->dial == HM_CONNECTION_SILENT &&
        hm_doctor_fix_firewall(doctor, "tcp", worst->addr.port, true)) {
        return;
    }
    if (worst) {
        hm_doctor_fix_on(
            doctor, hm_neighbor_name(worst),
            "hivemind doctor  # if no node has that address, correct `join` on the joining node: "
            "use `addr` from a member's `hivemind status`, or run `hivemind join TOKEN`");
    } else if (strcmp(doctor->file, HM_SETUP_FILE) == 0 &&
               (doctor->conditions & HM_NODE_NEEDS_JOIN)) {
        hm_doctor_fix(doctor, HM_DOCTOR_JOIN);
    } else if (doctor->neighbor_count == 0) {
        hm_doctor_fix(doctor, "${EDITOR:-vi} %s  # add the address of a cluster member to `join`",
                      doctor->file);
        hm_doctor_fix_restart(doctor); /* a reload would delay the next attempt */
    } else {
        hm_doctor_fix_composed(
            doctor, "%s",
            (doctor->conditions & HM_NODE_NEEDS_UPGRADE)
                ? choose_upgrade_command()
                : "hivemind status  # check again shortly: the nodes in `join` are reachable");
    }
}

/* Reports a node without an address. The other checks found no configuration error, so either
 * the node loaded an older configuration or the network is down. */
static void report_no_address(struct hm_doctor *doctor)
{
    struct hm_addr own = hm_doctor_address(doctor);
    hm_doctor_problem(doctor, "%s", doctor->verdict);
    if (hm_addr_is_none(&own)) {
        hm_doctor_fix(
            doctor,
            "ip address  # no address has a route to other nodes; check that the network is up");
    } else {
        hm_doctor_fix_restart(doctor);
    }
}

/* Reports a problem in the status of the node or the control plane that no other check has
 * found. */
static void report_unhealthy(struct hm_doctor *doctor)
{
    bool is_healthy = doctor->status.status == HM_OK && !(doctor->conditions & HM_NODE_HAS_WARNING);
    struct hm_bytes reported = is_healthy ? doctor->control.verdict : doctor->status.verdict;
    if (!is_healthy || doctor->control.status == HM_NO_QUORUM) {
        hm_doctor_problem(doctor, "%.*s", HM_TEXT(reported));
        hm_doctor_fix(doctor,
                      hm_doctor_number(doctor, "removal_brake.hosts")
                          ? "hivemind services  # lists the failed hosts that you need to start"
                          : "hivemind status; hivemind control status  # for details");
    }
}

/* Proposes to replace the token in the file `path` and to restart the node, which reads the token
 * only at startup. A revoked node also needs a new key. */
static void fix_token_file(struct hm_doctor *doctor, const char *path)
{
    HM_LOCAL(hm_buf, redacted_path);
    HM_LOCAL(hm_buf, key_removal);
    hm_hide_secrets(&redacted_path, path); /* the token itself may be in place of the path */
    hm_doctor_fix(doctor,
                  "head -n 1 | install -m 600 -o %s /dev/stdin %s  # paste a token; get one with "
                  "`hivemind token create --name %s` on a control node",
                  doctor->user, hm_buf_text(&redacted_path), doctor->location.name.text);
    hm_buf_printf(&key_removal, "rm -f %s/" HM_NODE_KEY_FILE, doctor->data_word);
    bool is_revoked = hm_doctor_status_field(doctor, "joining.revoked");
    hm_doctor_fix_restart_with(doctor, is_revoked ? hm_buf_text(&key_removal) : NULL,
                               "deletes the revoked node key");
}

/* Reports a node that is waiting for the operator to authorize its key or a role. Returns false
 * if it is not waiting. */
static bool report_waiting(struct hm_doctor *doctor)
{
    bool is_refused = has_field_value(doctor, "joining.obstacle", "trust") ||
                      has_field_value(doctor, "joining.obstacle", "allow");
    if (!is_refused && !(doctor->conditions & HM_NODE_NEEDS_ALLOW)) {
        return false;
    }
    const char *token_file =
        doctor->has_settings ? hm_conf_text(doctor->settings.root, "token_file") : NULL;
    /* `hivemind join` sets up only the nginx node, which has no file, and HM_SETUP_FILE. */
    bool is_set_up_by_join = !*doctor->file || strcmp(doctor->file, HM_SETUP_FILE) == 0;
    hm_doctor_problem(doctor, "%s", doctor->verdict);
    if (!is_refused) {
        hm_doctor_fix(doctor, "# run the command above on a control node");
    } else if (token_file && (doctor->conditions & HM_NODE_NEEDS_TOKEN)) {
        fix_token_file(doctor, token_file);
    } else if (is_set_up_by_join) {
        hm_doctor_fix(doctor, HM_DOCTOR_JOIN);
    } else {
        hm_doctor_fix(doctor, "# follow the instructions above");
    }
    return true;
}

void hm_check_joined(struct hm_doctor *doctor)
{
    const char *phase = hm_doctor_status_field(doctor, "phase");
    if (!phase || doctor->problems.count) {
        return; /* an earlier finding is the cause */
    }
    if (report_waiting(doctor)) {
        return;
    }
    if (is_member(doctor)) {
        report_unhealthy(doctor);
        return;
    }
    if (doctor->conditions & HM_NODE_LACKS_ADDRESS) {
        report_no_address(doctor);
        return;
    }
    bool is_copy = has_field_value(doctor, "joining.obstacle", "copy");
    bool is_other = has_field_value(doctor, "joining.obstacle", "cluster");
    bool is_named = has_field_value(doctor, "joining.obstacle", "name");
    if (is_copy && !*doctor->file) { /* the nginx node */
        hm_doctor_problem(doctor, "%s", doctor->verdict);
        hm_doctor_fix(doctor, "# on the clone: stop nginx, rename /var/lib/nginx/hivemind, then "
                              "run `hivemind join --role nginx --name NAME -`");
        return;
    }
    if (!doctor->has_settings || !(is_copy || is_other || is_named)) {
        report_unanswered(doctor);
        return;
    }
    hm_doctor_problem(doctor, "%s", doctor->verdict);
    if (is_other) {
        char quarantine[4 * PATH_MAX];
        snprintf(quarantine, sizeof quarantine, HM_QUARANTINE, doctor->data_word, doctor->data_word,
                 doctor->data_word);
        hm_doctor_fix_restart_with(doctor, quarantine, QUARANTINE_LOSS);
    } else if (!is_copy || !hm_doctor_fix_clone(doctor, false)) {
        fix_name(doctor, is_copy);
    }
}

/* ---- the control plane ---- */

/* Reports a control plane that tolerates no failure, because it has one or two voters. With
 * three control nodes, learners soon become voters, so nothing is reported. */
static void check_voter_count(struct hm_doctor *doctor)
{
    bool quorum = doctor->has_control && doctor->control.status == HM_OK;
    size_t count = quorum ? doctor->control.nodes_count : 0;
    size_t voting = HM_SUM(doctor->control.nodes, count, node, node->voting);
    if (voting == 1 && count == 1) {
        hm_doctor_note(doctor,
                       "%s is the only control node, so no changes can be committed while it is "
                       "down. Run three control nodes to tolerate one failure",
                       doctor->control.nodes[0].name.text);
    } else if (voting == 1 && count == 2) { /* only a note: some users have just two machines */
        hm_doctor_note(doctor,
                       "only 1 of the 2 control nodes is a voter, so no changes can be committed "
                       "if that node fails. Join another machine to get three voters");
    } else if (voting == 2 && count == 2) {
        hm_doctor_problem(doctor,
                          "there are only 2 voters, so the control plane loses quorum if either "
                          "fails. Join another machine to get a third voter");
        hm_doctor_fix(doctor,
                      "hivemind token create  # then run `hivemind join TOKEN` on the new machine");
    }
}

/* Returns true if the path test has a result for datagrams from this peer to the examined node. */
static bool has_inbound_result(const struct hm_neighbor *neighbor)
{
    return neighbor->inbound[HM_PACKETS_UDP] != HM_REACHABILITY_UNKNOWN;
}

static const char *choose_recovery_advice(const struct hm_doctor *doctor, bool has_quorum)
{
    if (!doctor->has_control && doctor->status.status != HM_OK) {
        return ". If the cluster was restored at another address, add that address to `join` on "
               "this node and restart it. If the cluster was restored with new keys, run `hivemind "
               "join TOKEN` on this machine";
    }
    if (!doctor->has_control) {
        return ". Run `hivemind doctor` on another control node to check the "
               "quorum and see how to replace this node";
    }
    if (has_quorum) {
        return ". If it is permanently lost, join another machine to replace it";
    }
    return ". The control plane has no quorum, so no changes can be committed. If a majority of "
           "the control nodes is permanently lost, run `hivemind control recover`, which discards "
           "the changes that this node has not received";
}

/* Reports a control node that is unresponsive or is not participating. */
static void check_control_node(struct hm_doctor *doctor, const struct hm_neighbor *neighbor)
{
    bool quorum = !doctor->has_control || doctor->control.status == HM_OK;
    const struct hm_control_node *seen = /* as the leader sees it */
        HM_FIND(doctor->control.nodes, doctor->control.nodes_count, node,
                node->known && hm_addr_equal(&node->addr, &neighbor->addr));
    bool is_reached = neighbor->dial < HM_CONNECTION_REFUSED;
    bool hangs = neighbor->dial == HM_CONNECTION_ACCEPTED && doctor->has_key;
    /* A member with the same key would have responded to the path test. */
    bool is_outside = (seen ? seen->responsive : !quorum) &&
                      neighbor->dial == HM_CONNECTION_GREETED && doctor->paths.paths_count &&
                      !has_inbound_result(neighbor);
    if (hm_phrase_reports_revoked_voter(doctor->control.verdict, HM_ADDR_TEXT(&neighbor->addr))) {
        hm_doctor_problem(doctor,
                          "control node %s (%s) was revoked. Join another machine to replace it",
                          hm_neighbor_name(neighbor).text, HM_ADDR_TEXT(&neighbor->addr));
        hm_doctor_fix(doctor,
                      "hivemind token create  # then run `hivemind join TOKEN` on the new machine");
        return;
    }
    bool has_other_key = neighbor->dial == HM_CONNECTION_OTHER_KEY || neighbor->rejected_key_id;
    if (!neighbor->is_control || has_other_key) {
        return;
    }
    bool is_responsive = seen ? seen->responsive : !hangs;
    bool participates = is_reached ? is_responsive && !is_outside : has_inbound_result(neighbor);
    if (participates) {
        return;
    }
    struct hm_name on = hm_neighbor_name(neighbor);
    const char *state = "does not respond";
    if (is_outside && seen) {
        state = "is a voter, but has not been admitted as a member";
    } else if (is_outside) {
        state =
            "is running, but does not participate in the control plane; it may have lost its data";
    } else if (is_reached) {
        state = "accepts connections, but does not participate in the control plane";
    } else if (neighbor->dial == HM_CONNECTION_REFUSED) {
        state = "refuses connections";
    }
    const char *advice = is_reached && quorum ? "" : choose_recovery_advice(doctor, quorum);
    hm_doctor_problem(doctor, "control node %s (%s) %s%s", on.text, HM_ADDR_TEXT(&neighbor->addr),
                      state, advice);
    hm_doctor_fix_on(doctor, on,
                     is_reached ? "hivemind doctor"
                                : "systemctl start hivemind; hivemind doctor  # if the node is "
                                  "already running, check the network between the two machines");
}

/* Reports the running control nodes that a recovery excluded, as listed by the survivor. */
static void report_excluded(struct hm_doctor *doctor)
{
    const char *list = hm_doctor_status_field(doctor, "control.fenced");
    char name[HM_NAME_MAX + 1];
    char text[HM_ADDR_TEXT_BYTES];
    int size;
    for (; list && sscanf(list, "%63s (%55[^)])%n", name, text, &size) == 2;
         list += size + (list[size] == ',')) {
        struct hm_addr addr;
        if (hm_addr_parse(text, 0, &addr) &&
            hm_connection_probe_run(&addr) == HM_CONNECTION_ACCEPTED) {
            hm_doctor_problem(
                doctor,
                "%s (%s) is still running, but the control plane was recovered without "
                "it. Shut it down if it was revoked, or if its status does not show "
                "`fenced`: other nodes may still treat it as their leader",
                name, text);
            hm_doctor_fix_on(doctor, hm_name_of(name), REJOIN_FIX);
        }
    }
}

void hm_check_voters(struct hm_doctor *doctor)
{
    if (hm_doctor_has_problem(doctor, "fencing")) {
        return; /* its view of the control plane predates the recovery */
    }
    if (!(doctor->conditions & HM_NODE_NEEDS_ALLOW)) { /* may become the third */
        check_voter_count(doctor);
    }
    report_excluded(doctor);
    size_t silent = HM_SUM(doctor->neighbors, doctor->neighbor_count, neighbor,
                           neighbor->dial >= HM_CONNECTION_SILENT && !has_inbound_result(neighbor));
    if (silent > 1 && silent == doctor->neighbor_count && is_member(doctor)) {
        hm_doctor_problem(
            doctor,
            "none of the %zu other nodes responds: either this machine is isolated, or they are "
            "all down. If they are permanently lost, see `hivemind help recovery`",
            silent);
        hm_doctor_fix(doctor,
                      "ip -br link; ip route  # check the cable, the interface and the routes");
        return;
    }
    for (size_t i = 0; i < doctor->neighbor_count; i++) {
        check_control_node(doctor, &doctor->neighbors[i]);
    }
}

void hm_check_fenced(struct hm_doctor *doctor)
{
    if (has_field_value(doctor, "phase", "fenced")) {
        const char *reason = strstr(doctor->verdict, ": "); /* after the name of this finding */
        hm_doctor_problem(doctor, "%s", reason ? reason + 2 : doctor->verdict);
        hm_doctor_fix_composed(doctor, "%s",
                               (doctor->conditions & HM_NODE_HAS_EPOCH_CONFLICT)
                                   ? "hivemind control status --local  # run on each control node "
                                     "to decide which log to keep"
                                   : REJOIN_FIX);
    }
}

void hm_check_split_brain(struct hm_doctor *doctor)
{
    const char *conflicting_cluster = hm_doctor_status_field(doctor, "conflicting_cluster");
    if (conflicting_cluster) {
        hm_doctor_problem(doctor, "%s", conflicting_cluster);
        hm_doctor_fix(doctor, "# if you do not run a second cluster, do not move any data; see "
                              "`hivemind help compromised-control-node`");
        hm_doctor_fix(
            doctor,
            "# otherwise choose the cluster to discard, and run this on each of its nodes:");
        hm_doctor_fix(doctor, "# systemctl stop hivemind; cd /var/lib/hivemind; "
                              "mv $(hostname -s) old; systemctl start hivemind  # discards the "
                              "node's identity and state");
    }
}

void hm_check_unadmitted(struct hm_doctor *doctor)
{
    const struct hm_bytes prefix = hm_bytes_of_text(HM_UNADMITTED_FIELD_PREFIX);
    HM_EACH(doctor->status.details, doctor->status.details_count, field) {
        struct hm_name name;
        if (!hm_bytes_has_prefix(field->key, prefix) ||
            !hm_name_set(&name, (const char *)field->key.data + prefix.size,
                         field->key.size - prefix.size)) {
            continue;
        }
        hm_doctor_problem(doctor,
                          "%s (%.*s) cannot rejoin, so DNS and nginx do not serve its instances: "
                          "the restored control plane does not know the node, which probably "
                          "joined after the backup was made. If you do not trust that machine, or "
                          "no longer need it, shut it down",
                          name.text, HM_TEXT(field->value));
        hm_doctor_fix(doctor,
                      "hivemind token create  # then run `hivemind join TOKEN` on that machine");
    }
    if (hm_doctor_status_field(doctor, HM_UNADMITTED_OMITTED_FIELD)) {
        hm_doctor_note(doctor, "further nodes cannot rejoin since the restore. Admit the listed "
                               "nodes, and run `hivemind doctor` again");
    }
}

/* ---- releases ---- */

void hm_check_releases(struct hm_doctor *doctor)
{
    const char *older = hm_doctor_status_field(doctor, "control.older");
    const char *hold = hm_doctor_status_field(doctor, HM_HOLD_STATUS_FIELD);
    struct hm_name on = {0};
    if (hold) {
        hm_doctor_note(doctor,
                       "%s, so newer features are unavailable. To end the hold, run `hivemind "
                       "upgrade finalize`. For a rollback, see `hivemind help upgrade`",
                       hold);
    }
    if (older) {
        hm_doctor_problem(
            doctor,
            "an older release is running on %s; new features are unavailable until all "
            "nodes are upgraded",
            older);
        if (hm_name_set(&on, older, strcspn(older, ", "))) {
            doctor->problems.items[doctor->problems.count - 1].on = on;
            hm_doctor_fix_composed(doctor, "%s", choose_upgrade_command());
        }
    }
}
