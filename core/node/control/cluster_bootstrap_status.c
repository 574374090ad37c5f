/* The output of `hivemind status` while there is no cluster yet: the missing machines, and what
 * to do. */
#include "core/node/control/cluster_bootstrap.h"

#include "core/node/control/cluster_bootstrap_internal.h"
#include "core/node/runtime/io_queue.h"

#include <ctype.h>
#include <stdio.h>

/* Returns true if the machine at this `join` address has responded, or is this node itself. */
static bool is_answered(const struct hm_node *node, size_t join_slot)
{
    const struct hm_node_config *config = &node->config;
    for (size_t i = 0; i < config->join_count; i++) {
        const struct hm_join_slot *one = &node->cluster_bootstrap->join_slots[i];
        if (config->join_entry[i] == config->join_entry[join_slot] && one->addr.family != 0 &&
            one->addr.family != node->cluster_bootstrap->join_slots[join_slot].addr.family &&
            hm_cluster_bootstrap_applicant(node, &one->id)) {
            return true; /* the machine responded at its address of the other IP family */
        }
    }
    const struct hm_join_slot *own = &node->cluster_bootstrap->join_slots[join_slot];
    return hm_cluster_bootstrap_is_own_addr(node, &own->addr) ||
           hm_cluster_bootstrap_applicant(node, &own->id) ||
           (!hm_id_is_none(&own->id) && !own->control);
}

static void add_missing(struct hm_buf *line, const struct hm_node *node)
{
    const char *between = "; missing: ";
    size_t nameless = node->config.join_missing;
    for (size_t i = 0; i < node->config.join_count; i++) {
        const struct hm_addr *addr = &node->cluster_bootstrap->join_slots[i].addr;
        if (hm_addr_is_none(addr)) {
            nameless++;
        } else if (!is_answered(node, i)) {
            hm_buf_printf(line, "%s%s", between, HM_ADDR_TEXT(addr));
            between = ", ";
        }
    }
    if (nameless) {
        hm_buf_printf(line, "%s%zu whose name%s not resolve", between, nameless,
                      nameless == 1 ? " does" : "s do");
    }
}

/* Finds a promise to an unreachable node, made by this node or by a reachable node. Such a
 * promise can block the bootstrap. */
static const struct hm_promise *find_lost_promise(const struct hm_node *node, struct hm_name *whose)
{
    const struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    const struct hm_promise *own = &cluster_bootstrap->promise;
    *whose = node->config.name;
    if (!hm_id_is_none(&own->node) && !hm_id_equal(&own->node, &node->id) &&
        !hm_cluster_bootstrap_applicant(node, &own->node)) {
        return own;
    }
    HM_EACH(cluster_bootstrap->applicants, cluster_bootstrap->applicant_count, one) {
        const struct hm_id *promised = &one->promise.node;
        if (hm_cluster_bootstrap_applicant(node, &one->peer.id) && !hm_id_is_none(promised) &&
            !hm_id_equal(promised, &node->id) && !hm_cluster_bootstrap_applicant(node, promised)) {
            *whose = one->name;
            return &one->promise;
        }
    }
    return NULL;
}

static bool may_any_node_bootstrap(const struct hm_node *node)
{
    const struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    return node->config.bootstrap ||
           HM_FIND(cluster_bootstrap->applicants, cluster_bootstrap->applicant_count, one,
                   one->bootstrap && hm_cluster_bootstrap_applicant(node, &one->peer.id));
}

bool hm_cluster_bootstrap_is_stranded(const struct hm_node *node)
{
    return node->config.join_count == 0 && node->config.join_missing == 0 &&
           node->known_count == 0 && !node->config.bootstrap;
}

bool hm_cluster_bootstrap_status_text(const struct hm_node *node, char *text, size_t size)
{
    HM_LOCAL(hm_buf, line);
    if (!hm_cluster_bootstrap_is_undone(node) ||
        !hm_addr_is_none(&node->cluster_bootstrap->existing_member)) {
        return false;
    }
    if (hm_cluster_bootstrap_is_stranded(node)) {
        snprintf(
            text, size,
            "no cluster: this node is new or has lost its data. To join a cluster, run `hivemind "
            "token create` on a control node, then `hivemind join TOKEN` here. If there are no "
            "other "
            "members, run `hivemind init --restore BACKUP` or `hivemind control bootstrap`");
        return true;
    }
    if (node->config.join_count == 0) {
        return false;
    }
    struct hm_electorate all = hm_cluster_bootstrap_electorate(node);
    struct hm_name whose;
    const struct hm_promise *lost = find_lost_promise(node, &whose);
    if (all.reachable <= 1 &&
        !may_any_node_bootstrap(node)) { /* for example, after `hivemind join` */
        hm_buf_printf(&line,
                      "no cluster yet: no other control node responds. Check that the other nodes "
                      "are running and that no firewall blocks UDP or TCP port %u",
                      node->config.addr.port);
    } else if (2 * all.reachable <= all.total) {
        hm_buf_printf(&line,
                      "no cluster yet: bootstrapping requires %zu of the %zu control nodes listed "
                      "under `join`, and %zu %s reachable",
                      all.total / 2 + 1, all.total, all.reachable,
                      all.reachable == 1 ? "is" : "are");
    } else if (lost) {
        hm_buf_printf(&line,
                      "no cluster yet: %s has promised to let only %s at %s bootstrap the cluster. "
                      "Start that node, or, if it is permanently lost, run `hivemind control "
                      "bootstrap` on another control node",
                      whose.text, lost->name.size ? lost->name.text : "a node",
                      HM_ADDR_TEXT(&lost->addr));
    } else if (!may_any_node_bootstrap(node)) {
        hm_buf_printf(&line, "no cluster yet: no reachable control node is allowed to bootstrap. "
                             "Set `control: {bootstrap: true}` on each control node, or run "
                             "`hivemind control bootstrap` on one of them");
    } else {
        hm_buf_printf(&line,
                      "no cluster yet: %zu of %zu control nodes are choosing the node that "
                      "bootstraps the cluster",
                      all.reachable, all.total);
    }
    add_missing(&line, node);
    snprintf(text, size, "%s", hm_buf_text(&line));
    /* Names come from other nodes, and may contain control characters. */
    for (char *character = text; *character; character++) {
        if (iscntrl((unsigned char)*character)) {
            *character = ' ';
        }
    }
    return true;
}

void hm_cluster_bootstrap_status_report(struct hm_node *node)
{
    struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    char text[512];
    bool listened = node->now >= cluster_bootstrap->began_at + HM_NODE_LISTEN_MS ||
                    hm_cluster_bootstrap_is_stranded(node);
    if (!listened || !hm_cluster_bootstrap_status_text(node, text, sizeof text)) {
        return;
    }
    size_t reachable = hm_cluster_bootstrap_electorate(node).reachable;
    if (reachable != cluster_bootstrap->logged_reachable) {
        cluster_bootstrap->logged_reachable = reachable;
        if (hm_cluster_bootstrap_is_stranded(node)) {
            hm_io_queue_log(node, HM_LOG_ERROR, "not in a cluster", "reason=\"%s\"", text);
        } else {
            hm_io_queue_log(node, HM_LOG_INFO, "waiting for other control nodes", "reason=\"%s\"",
                            text);
        }
        hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_WAITING,
                                                     .bytes = hm_bytes_of_text(text)});
    }
}
