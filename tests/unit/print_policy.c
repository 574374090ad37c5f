/* Prints docs/internals/policy.md from the policy table. With the path of that file as its
 * argument, the program compares the two instead. */
#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/io/os/text_file.h"
#include "core/node/runtime/policy.h"

#include <stdio.h>
#include <string.h>

struct term {
    const char *name;
    const char *meaning;
};

static const struct term senders[HM_SENDER_CLASS_COUNT] = {
    [HM_SENDER_UNKNOWN] = {"unknown", "An authenticated key that is not a member, at a control "
                                      "node that has a quorum and has applied its log."},
    [HM_SENDER_UNVERIFIED] = {"unverified", "The same at any other node. The sender may be a new "
                                            "member, or may have been revoked."},
    [HM_SENDER_REVOKED] = {"revoked", "A revoked key. A plain host has no authorization records, "
                                      "and classifies the key as unverified."},
    [HM_SENDER_LITE] = {"lite", "A datagram under the cluster key alone, with the ID of a lite "
                                "client."},
    [HM_SENDER_HOST] = {"host", "A member that does not replicate the records."},
    [HM_SENDER_READER] = {"reader", "A member that replicates the records, such as a DNS server."},
    [HM_SENDER_CONTROL] = {"control", "A member with a trusted control key."},
    [HM_SENDER_SELF] = {"self", "The node itself."},
    [HM_SENDER_LOCAL_USER] = {"local user", "A client of the control socket, or a plugin."},
    [HM_SENDER_LOCAL_OWNER] = {"local owner", "Root or the daemon's user on the control socket."},
    [HM_SENDER_OTHER_CLUSTER] = {"other cluster", "A holder of the federation key."},
};

static const struct term transports[] = {
    [HM_OVER_STREAM] = {"stream", "A signed stream, or the control socket."},
    [HM_OVER_ANY] = {"any", "A signed stream or a datagram."},
    [HM_OVER_FEED] = {"feed", "As *any*, but only a signed stream between two nodes that "
                              "replicate the records."},
};

static const struct term scopes[] = {
    [HM_SCOPE_GENERATION] = {"generation", "Only the receiver's cluster and generation. A recovery "
                                           "or a restore starts a new generation."},
    [HM_SCOPE_LIVENESS] = {"liveness", "Also another generation. The message then only shows that "
                                       "its sender is running, and is accepted from non-members."},
    [HM_SCOPE_CLUSTER] = {"cluster", "Any generation of the receiver's cluster."},
    [HM_SCOPE_BOOTSTRAP] = {"bootstrap", "As *generation*, or one of the nodes has no cluster."},
    [HM_SCOPE_JOIN] = {"join", "As *cluster*, or one of the nodes has no cluster."},
    [HM_SCOPE_ANY] = {"any", "Any cluster with the same cluster key."},
};

/* In the order of the bits of enum hm_policy_condition. */
static const struct term conditions[] = {
    {"probe", "A control node that knows all members accepts the message only from a member."},
    {"voter", "The sender has a trusted control key, or is a voter of the log."},
    {"consumer", "The sender is the subject, a control node, or a member that serves the service "
                 "catalog."},
    {"feed reader", "For the feed of records, the sender replicates the records."},
    {"feed source", "For the feed of members, a node that replicates the records accepts only "
                    "other such nodes. A host does the same after it has received invalid events."},
    {"not strict", "The receiver is not recovering from invalid events."},
    {"strict control", "While the receiver recovers from invalid events, the sender is a control "
                       "node."},
    {"via control", "The sender or the receiver is a control node."},
    {"command", "The requester has the `control` or `dns` role, or a role in `auth.commands`."},
    {"request table", "The request table of the receiving role permits the sender. Another cluster "
                      "addresses only a role of the receiver."},
    {"relay", "Besides the subject, a control node may relay a `submit`, and a member a `join`."},
};

static const struct term receivers[] = {
    [HM_TO_NOBODY] = {"nobody", "No other node."},
    [HM_TO_CONTROL] = {"control", "A trusted control key."},
    [HM_TO_READER] = {"reader", "A node that may read all records."},
    [HM_TO_AUTHORIZED] = {"authorized", "A key with an authorization record."},
    [HM_TO_UNVERIFIED] = {"unverified",
                          "At a plain host, any key that is not in its trusted list."},
    [HM_TO_UNKNOWN] = {"unknown", "A key without an authorization record."},
    [HM_TO_REVOKED] = {"revoked", "A revoked key."},
    [HM_TO_IMPOSTOR] = {"anyone", "Also a key that claims the ID of another node."},
};

/* In the order of the bits of enum hm_policy_quota. */
static const struct term quotas[] = {{"requests"}, {"replies"},  {"notices"}, {"proposals"},
                                     {"members"},  {"services"}, {"state"},   {"leases"}};

static void print_terms(struct hm_buf *out, const char *title, const char *text,
                        const struct term *terms, size_t count)
{
    hm_buf_printf(out, "\n### %s\n\n%s\n\n| Value | Meaning |\n|---|---|\n", title, text);
    for (size_t i = 0; i < count; i++) {
        hm_buf_printf(out, "| %s | %s |\n", terms[i].name, terms[i].meaning);
    }
}

static void print_set(struct hm_buf *out, uint32_t bits, const struct term *terms, size_t count,
                      const char *empty)
{
    HM_ASSERT(bits >> count == 0);
    hm_buf_printf(out, " %s", bits ? "" : empty);
    for (size_t i = 0; i < count; i++) {
        if (bits >> i & 1) {
            hm_buf_printf(out, "%s%s", terms[i].name, bits >> i > 1 ? ", " : "");
        }
    }
    hm_buf_append_text(out, " |");
}

static void print_rows(struct hm_buf *out, const char *title, enum hm_message_class class)
{
    hm_buf_printf(out,
                  "\n### %s\n\n| Message | Senders | Transport | Scope | Subject | Conditions | "
                  "Fenced | Receivers | Quotas |\n|---|---|---|---|---|---|---|---|---|\n",
                  title);
    for (enum hm_message_kind kind = HM_MSG_NONE; (kind = hm_message_kind_after(kind));) {
        const struct hm_policy *row = hm_policy_of(kind);
        if (hm_message_class(kind) != class) {
            continue;
        }
        hm_buf_printf(out, "| `%s` |", hm_message_name(kind));
        print_set(out, row->senders, senders, HM_COUNT(senders), "nobody");
        hm_buf_printf(out, " %s | %s | %s |", transports[row->transport].name,
                      scopes[row->scope].name, row->subject ? strchr(row->subject, '.') + 1 : "-");
        print_set(out, row->conditions, conditions, HM_COUNT(conditions), "-");
        hm_buf_printf(out, " %s | %s |", row->when_fenced ? "yes" : "no",
                      receivers[row->receivers].name);
        print_set(out, row->quotas, quotas, HM_COUNT(quotas), "-");
        hm_buf_append_text(out, "\n");
    }
}

static void print_page(struct hm_buf *out)
{
    hm_buf_append_text(
        out,
        "# Message policy\n\n"
        "This page lists who may send and receive each message. It is generated from\n"
        "`core/node/runtime/policy.def`; do not edit it. A node denies everything that the table\n"
        "does not allow. Handlers apply further checks to the content of a message, such as its\n"
        "signatures. See the [threat model](../security/index.md) for the resulting guarantees.\n\n"
        "## Columns\n\n"
        "*Subject* is the field that must equal the sender's ID. *Fenced* shows whether a fenced\n"
        "node accepts the message. *Quotas* are listed under\n"
        "[Quotas](../reference/limits.md#quotas).\n");
    print_terms(out, "Senders",
                "A node classifies the sender once per frame. The sender of a log request is the\n"
                "node that owns the session.",
                senders, HM_COUNT(senders));
    print_terms(out, "Transport", "A node accepts nothing from an unsigned stream.", transports,
                HM_COUNT(transports));
    print_terms(out, "Scope", "The header of each frame names a cluster and a generation.", scopes,
                HM_COUNT(scopes));
    print_terms(out, "Conditions", "All conditions of a row must hold.", conditions,
                HM_COUNT(conditions));
    print_terms(
        out, "Receivers",
        "A node sends a message to the rank in its row, and to the ranks above it in this table.\n"
        "Events of the feed of records go only to readers. A `joined`, `submitted`, `answer` or\n"
        "`records_page` that only reports a refusal can go to a lower rank. A revoked control "
        "node\n"
        "still receives the outcome of its requests.",
        receivers, HM_COUNT(receivers));
    hm_buf_append_text(out, "\n## Policy table\n");
    print_rows(out, "Datagram messages", HM_CLASS_DATAGRAM);
    print_rows(out, "Stream messages", HM_CLASS_STREAM);
    print_rows(out, "Commands and responses", HM_CLASS_CONTROL);
    print_rows(out, "Log requests", HM_CLASS_REQUEST);
}

int main(int count, char **arguments)
{
    HM_LOCAL(hm_buf, page);
    HM_LOCAL(hm_buf, stored);
    print_page(&page);
    if (count < 2) {
        return fwrite(page.data, 1, page.size, stdout) != page.size;
    }
    if (!hm_text_read(arguments[1], &stored) ||
        !hm_bytes_equal(hm_buf_view(&page), hm_buf_view(&stored))) {
        fprintf(stderr, "%s is outdated: replace it with the output of %s, and review the change\n",
                arguments[1], arguments[0]);
        return 1;
    }
    return 0;
}
