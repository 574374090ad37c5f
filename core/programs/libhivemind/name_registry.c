/* The name registry API of libhivemind. Runs the state machine from core/name_registry on a
 * participant, through the public API. */
#include "core/programs/libhivemind/internal.h"

#include "core/include/hivemind/names.h"
#include "core/name_registry/names.h"

#include <stdio.h>
#include <string.h>
#include <sys/queue.h>

/* The reason of a rejection must be able to hold the owner of a name. */
_Static_assert(HIVEMIND_NAME_BYTES_MAX == NAMES_TEXT_BYTES_MAX, "");
_Static_assert(sizeof((struct hivemind_result *)0)->reason > NAMES_TEXT_BYTES_MAX, "");
/* A snapshot adds 8 bytes to every name, besides the 16 bytes that are counted. */
_Static_assert(HIVEMIND_NAMES_BYTES_MAX + HIVEMIND_NAMES_BYTES_MAX / 18 * 8 <
                   HIVEMIND_SNAPSHOT_BYTES_MAX,
               "");

/* A request that has not been answered. */
struct names_call {
    LIST_ENTRY(names_call) others;
    struct hivemind_names *names;
    hivemind_names_done *done;
    void *context;
    bool checks;
    char owner[NAMES_TEXT_BYTES_MAX + 1];
    char name[NAMES_TEXT_BYTES_MAX + 1];
};

struct hivemind_names {
    struct hivemind_participant *participant;
    struct names registry;
    LIST_HEAD(, names_call) calls;
};

/* ---- the machine ---- */

/* Puts the owner of the name into the reason, if the state machine's answer has it. */
static void explain_owner(struct hivemind_names *names, const struct hm_outcome *out,
                          struct hivemind_result *result)
{
    struct hm_message message;
    result->status = out->status;
    snprintf(result->reason, sizeof result->reason, "%s", out->reason);
    if ((out->status == HM_NAME_TAKEN || out->status == HM_DENIED) &&
        hm_message_decode_only(out->data, HM_MSG_names_holder, &names->registry.arena, &message) ==
            HM_OK) {
        struct hm_bytes owner = message.names_holder.item.owner;
        snprintf(result->reason, sizeof result->reason, "%.*s", HM_TEXT(owner));
    }
}

static void apply_entry(void *context, const struct hivemind_entry *reported,
                        struct hivemind_result *result)
{
    struct hivemind_names *names = context;
    struct hm_outcome out = {.status = HM_OK, .index = reported->index};
    struct hm_log_entry entry = {.index = reported->index,
                                 .time_ms = reported->time_ms,
                                 .request = {reported->data, reported->size}};
    names_machine.apply(&names->registry, &entry, &out);
    explain_owner(names, &out, result);
}

static void write_snapshot(void *context, struct hivemind_writer *writer)
{
    struct hivemind_names *names = context;
    HM_LOCAL(hm_buf, state);
    names_machine.snapshot(&names->registry, &state);
    hivemind_write(writer, state.data, state.size);
}

static enum hm_status install_snapshot(void *context, const void *data, size_t size)
{
    struct hivemind_names *names = context;
    return names_machine.install(&names->registry, (struct hm_bytes){data, size});
}

/* ---- opening and closing ---- */

static void drop_call(struct names_call *call)
{
    LIST_REMOVE(call, others);
    hm_free(call);
}

static void close_names(void *context)
{
    struct hivemind_names *names = context;
    while (!LIST_EMPTY(&names->calls)) {
        drop_call(LIST_FIRST(&names->calls));
    }
    names_fini(&names->registry);
    hm_free(names);
}

enum hm_status hivemind_names_open(struct hivemind_server *server,
                                   const struct hivemind_names_config *config,
                                   const struct hivemind_peer *peers, size_t peer_count,
                                   struct hivemind_names **out)
{
    struct hivemind_names *names = hm_alloc(1, sizeof *names);
    struct hivemind_log_config log = {
        .name = config->log,
        .machine = {.apply = apply_entry, .snapshot = write_snapshot, .install = install_snapshot},
        .context = names,
        .joins = config->joins,
        .snapshot = config->snapshot,
        .snapshot_size = config->snapshot_size};
    names->registry.bytes_max = HIVEMIND_NAMES_BYTES_MAX;
    enum hm_status status = hivemind_open(server, &log, peers, peer_count, &names->participant);
    if (status != HM_OK) {
        close_names(names);
        return status;
    }
    names->participant->closed = close_names;
    *out = names;
    return HM_OK;
}

struct hivemind_participant *hivemind_names_participant(struct hivemind_names *names)
{
    return names->participant;
}

/* ---- calls ---- */

static const char *text_of(struct hm_bytes bytes, char out[NAMES_TEXT_BYTES_MAX + 1])
{
    snprintf(out, NAMES_TEXT_BYTES_MAX + 1, "%.*s", HM_TEXT(bytes));
    return out;
}

static struct names_call *add_call(struct hivemind_names *names, const char *name,
                                   const char *owner, hivemind_names_done *done, void *context)
{
    struct names_call *call = hm_alloc(1, sizeof *call);
    call->names = names;
    call->done = done;
    call->context = context;
    snprintf(call->name, sizeof call->name, "%s", name);
    snprintf(call->owner, sizeof call->owner, "%s", owner);
    LIST_INSERT_HEAD(&names->calls, call, others);
    return call;
}

static void on_outcome(void *context, const struct hivemind_outcome *outcome)
{
    struct names_call *call = context;
    char owner[NAMES_TEXT_BYTES_MAX + 1];
    enum hm_status status = outcome->status;
    const struct names_entry *entry =
        names_map_find(&call->names->registry.map, hm_bytes_of_text(call->name));
    /* With these statuses, the reason text contains the name's owner. */
    bool other = status == HM_NAME_TAKEN || status == HM_DENIED;
    struct hivemind_name held = {.name = call->name,
                                 .owner = other ? outcome->reason : call->owner};
    if (status == HM_OK && call->checks) {
        status = entry ? HM_OK : HM_NOT_FOUND;
        held.owner = entry ? text_of(names_owner(entry), owner) : "";
    } else if (other && held.owner[0] == '\0' && entry) {
        /* The response to a duplicate request does not include the owner. */
        held.owner = text_of(names_owner(entry), owner);
    }
    if (entry && hm_bytes_equal(names_owner(entry), hm_bytes_of_text(held.owner))) {
        held.index = entry->index;
        held.time_ms = entry->time_ms;
    } else if (status == HM_OK) {
        /* The entry was not applied here, because this participant is not a member yet. */
        held.index = outcome->index;
    }
    bool known = held.owner[0] != '\0' && (status == HM_OK || other);
    if (call->done) {
        call->done(call->context, status, known ? &held : NULL, other ? "" : outcome->reason);
    }
    drop_call(call);
}

static enum hm_status check_text(struct hivemind_names *names, const char *what, const char *text)
{
    size_t size = text ? strnlen(text, NAMES_TEXT_BYTES_MAX + 1) : 0;
    if (size == 0 || size > NAMES_TEXT_BYTES_MAX ||
        !hm_utf8_is_plain((struct hm_bytes){(const uint8_t *)text, size})) {
        return embed_fail(names->participant->server, HM_BAD_ARGUMENT,
                          "%s must be 1 to %u bytes of UTF-8 without control characters", what,
                          NAMES_TEXT_BYTES_MAX);
    }
    return HM_OK;
}

/* Sends a request to the registry. `holder`: the owner of the name if the request succeeds. */
static enum hm_status submit_request(struct hivemind_names *names, const struct hm_message *request,
                                     const char *name, const char *owner, const char *holder,
                                     hivemind_names_done *done, void *context)
{
    HM_LOCAL(hm_buf, body);
    enum hm_status status = check_text(names, "the name", name);
    if (status == HM_OK) {
        status = check_text(names, "the owner", owner);
    }
    if (status != HM_OK) {
        return status;
    }
    struct names_call *call = add_call(names, name, holder, done, context);
    hm_message_encode(&body, request);
    status = hivemind_submit(names->participant, body.data, body.size, on_outcome, call);
    if (status != HM_OK) {
        drop_call(call);
    }
    return status;
}

static struct hm_bytes bytes_of(const char *text)
{
    return text ? hm_bytes_of_text(text) : (struct hm_bytes){0};
}

enum hm_status hivemind_names_register(struct hivemind_names *names, const char *name,
                                       const char *owner, hivemind_names_done *done, void *context)
{
    struct hm_message request = HM_MSG(names_register, bytes_of(name), bytes_of(owner));
    return submit_request(names, &request, name, owner, owner, done, context);
}

enum hm_status hivemind_names_release(struct hivemind_names *names, const char *name,
                                      const char *owner, hivemind_names_done *done, void *context)
{
    struct hm_message request = HM_MSG(names_release, bytes_of(name), bytes_of(owner));
    return submit_request(names, &request, name, owner, "", done, context);
}

enum hm_status hivemind_names_check(struct hivemind_names *names, const char *name,
                                    hivemind_names_done *done, void *context)
{
    enum hm_status status = check_text(names, "the name", name);
    if (status != HM_OK) {
        return status;
    }
    struct names_call *call = add_call(names, name, "", done, context);
    call->checks = true;
    status = hivemind_barrier(names->participant, on_outcome, call);
    if (status != HM_OK) {
        drop_call(call);
    }
    return status;
}

/* ---- listing ---- */

struct visit {
    struct hm_bytes prefix;
    bool (*visit)(void *context, const struct hivemind_name *name);
    void *context;
};

static bool visit_entry(void *context, const struct names_entry *entry)
{
    const struct visit *visit = context;
    char name[NAMES_TEXT_BYTES_MAX + 1];
    char owner[NAMES_TEXT_BYTES_MAX + 1];
    struct hm_bytes text = names_name(entry);
    if (!hm_bytes_has_prefix(text, visit->prefix)) {
        return false; /* all names with the prefix were visited */
    }
    return visit->visit(visit->context,
                        &(struct hivemind_name){.name = text_of(text, name),
                                                .owner = text_of(names_owner(entry), owner),
                                                .index = entry->index,
                                                .time_ms = entry->time_ms});
}

enum hm_status hivemind_names_list(struct hivemind_names *names, const char *prefix,
                                   bool (*visit)(void *context, const struct hivemind_name *name),
                                   void *context)
{
    struct visit visitor = {bytes_of(prefix), visit, context};
    enum hm_status status = embed_check_started(names->participant);
    if (status == HM_OK) {
        names_map_walk(&names->registry.map, visitor.prefix, visit_entry, &visitor);
    }
    return status;
}
