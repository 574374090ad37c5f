#include "modules/lib/installer/service_readiness.h"

#include "core/crypto/node_key.h"
#include "core/io/control_socket/control_socket.h"
#include "core/io/machine/http_probe.h"
#include "core/io/machine/program.h"
#include "core/io/os/text_file.h"
#include "core/wire/node_conditions.h"
#include "modules/lib/installed_software/dns_probe.h"
#include "modules/lib/installer/nginx_generator.h"
#include "modules/lib/installer/node_keys.h"

#include <hivemind/system.h>

#include <signal.h>
#include <stdio.h>
#include <time.h>

#define STEP_MS   20
#define ANSWER_MS 1000
#define END_MS    30000
/* How long a rejection is tolerated: a machine that has just failed or been reinstalled holds
 * its name this long, and a newly authorized node retries within this time. */
#define REFUSED_MS  5000
#define SETTLE_MS   1000 /* a node may lack its own name for this long after a start */
#define HTTP_OK     200
#define DOMAIN_SIZE 256

static void pause_step(void)
{
    nanosleep(&(struct timespec){.tv_nsec = STEP_MS * 1000000L}, NULL);
}

/* ---- the node ---- */

bool hm_setup_await_end(int pid)
{
    for (hm_ms end = hm_now_ms() + END_MS; pid > 0 && kill(pid, 0) == 0; pause_step()) {
        if (hm_now_ms() >= end) {
            return false;
        }
    }
    return true;
}

bool hm_setup_node_runs(const struct hm_setup_plan *plan)
{
    struct hm_control_client client;
    HM_LOCAL(hm_buf, path);
    hm_setup_find_socket(plan, &path);
    bool runs = hm_control_connect((const char *)path.data, &client, NULL) == HM_OK;
    if (runs) {
        hm_control_close(&client);
    }
    return runs;
}

enum hm_status hm_setup_read_refusal(const struct hm_pair *field)
{
    struct hm_bytes word = field->value;
    if (!hm_text_is(field->key, "joining.obstacle")) {
        return HM_OK;
    }
    if (hm_text_is(word, "name") || hm_text_is(word, "copy")) {
        return HM_NAME_TAKEN;
    }
    if (hm_text_is(word, "allow") || hm_text_is(word, "trust")) {
        return HM_DENIED;
    }
    return HM_OK;
}

static enum hm_status classify_status(const struct hm_status_reply *reply)
{
    HM_EACH(reply->details, reply->details_count, field) {
        enum hm_status refusal = hm_setup_read_refusal(field);
        if (refusal != HM_OK) {
            return refusal;
        }
        if (hm_text_is(field->key, "phase") && hm_text_is(field->value, "stopping")) {
            return HM_REMOVED;
        }
    }
    bool is_joining = hm_node_conditions_read(reply) & HM_NODE_IS_JOINING;
    return is_joining ? HM_NOT_FOUND : (enum hm_status)reply->status;
}

/* Queries the node's status, writes its summary to `why`, and closes the connection. For
 * HM_NAME_TAKEN and HM_DENIED, see hm_setup_read_refusal. HM_NOT_FOUND: the node is still
 * joining. HM_REMOVED: it is stopping, or is an nginx node that has left. If the node responds,
 * sets `conditions`, which may be NULL. */
static enum hm_status query_and_close(struct hm_control_client *client, struct hm_buf *why,
                                      unsigned *conditions)
{
    struct hm_message reply;
    HM_LOCAL(hm_arena, arena);
    enum hm_status status = hm_control_request(client, &HM_MSG(status_query), ANSWER_MS,
                                               HM_MSG_status_reply, &arena, &reply);
    if (status == HM_OK) {
        hm_buf_set(why, reply.status_reply.verdict);
        status = classify_status(&reply.status_reply);
        if (conditions) {
            *conditions = hm_node_conditions_read(&reply.status_reply);
        }
    } else {
        status = HM_NOT_READY; /* no response, for example from a node that is exiting */
    }
    hm_control_close(client);
    return status;
}

/* Like query_and_close, for the node at `socket`. Returns HM_UNREACHABLE if it is not running. */
static enum hm_status query_summary_at(const char *socket, struct hm_buf *why, unsigned *conditions)
{
    struct hm_control_client client;
    return hm_control_connect(socket, &client, NULL) == HM_OK
               ? query_and_close(&client, why, conditions)
               : HM_UNREACHABLE;
}

static enum hm_status query_summary(const struct hm_setup_plan *plan, struct hm_buf *why,
                                    unsigned *conditions)
{
    HM_LOCAL(hm_buf, path);
    hm_setup_find_socket(plan, &path);
    return query_summary_at((const char *)path.data, why, conditions);
}

/* Returns true if the node responds with a status that has the field `key`. Closes the connection.
 */
static bool query_flag_and_close(struct hm_control_client *client, const char *key)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    bool is_set = hm_control_request(client, &HM_MSG(status_query), ANSWER_MS, HM_MSG_status_reply,
                                     &arena, &reply) == HM_OK &&
                  HM_FIND(reply.status_reply.details, reply.status_reply.details_count, field,
                          hm_text_is(field->key, key));
    hm_control_close(client);
    return is_set;
}

bool hm_setup_is_nginx_clone(void)
{
    struct hm_control_client client;
    return hm_control_find_nginx(&client) && query_flag_and_close(&client, "joining.clone");
}

/* Returns true if a control node has reported to the node at `socket` that its key is revoked. */
static bool reports_revocation(const char *socket)
{
    struct hm_control_client client;
    return hm_control_connect(socket, &client, NULL) == HM_OK &&
           query_flag_and_close(&client, "joining.revoked");
}

bool hm_setup_is_revoked(void)
{
    HM_AUTO(globfree) glob_t found = hm_control_list();
    return HM_FIND(found.gl_pathv, found.gl_pathc, path, reports_revocation(*path));
}

enum hm_status hm_setup_query_any_nginx(struct hm_buf *why)
{
    struct hm_control_client client;
    return hm_control_find_nginx(&client) ? query_and_close(&client, why, NULL) : HM_UNREACHABLE;
}

static bool reaches_control(const char *socket)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    return hm_control_query(socket, &HM_MSG(control_query), REFUSED_MS, HM_MSG_control_reply,
                            &arena, &reply) &&
           reply.control_reply.reporter.size;
}

struct hm_setup_existing_node hm_setup_inspect_node(void)
{
    HM_LOCAL(hm_setup_plan, plan);
    HM_LOCAL(hm_buf, text);
    if (!hm_setup_read_existing_node(&plan)) {
        return (struct hm_setup_existing_node){0};
    }
    const char *socket = hm_buf_text(&plan.location.control);
    enum hm_status status = query_summary_at(socket, &text, NULL);
    bool is_joining = status == HM_NOT_FOUND || status == HM_DENIED || status == HM_NAME_TAKEN;
    return (struct hm_setup_existing_node){
        .name = plan.name,
        .roles = plan.roles,
        .has_trusted =
            hm_text_read_in(hm_buf_text(&plan.location.data), HM_NODE_TRUSTED_FILE, &text),
        .has_endorsement =
            hm_text_read_in(hm_buf_text(&plan.location.data), HM_NODE_ENDORSEMENT_FILE, &text),
        .runs = status != HM_UNREACHABLE && status != HM_REMOVED,
        .reaches_control = !is_joining && status != HM_REMOVED && reaches_control(socket)};
}

/* Appends the last line that the node has logged. */
static void read_log(struct hm_buf *why)
{
    const char *const argv[] = {"journalctl", "--unit=" HM_SETUP_UNIT, "--output=cat",
                                "--lines=1",  "--identifier=hivemind", "--quiet",
                                NULL};
    HM_LOCAL(hm_program_result, result);
    if (hm_program_run(argv, ANSWER_MS, &result) == HM_OK && result.output.size > 0) {
        hm_buf_append(why, result.output.data, result.output.size - 1);
    } else {
        hm_buf_append_text(why, "it is not running (see `journalctl -u hivemind`)");
    }
}

/* Returns true if the node needs the operator to admit it or to allow a role. */
static bool needs_operator(enum hm_status status, unsigned conditions)
{
    return status == HM_NAME_TAKEN || status == HM_DENIED ||
           (status == HM_NOT_READY &&
            (conditions & (HM_NODE_NEEDS_ALLOW | HM_NODE_IS_UNAUTHORIZED)));
}

bool hm_setup_await_node(const struct hm_setup_plan *plan, uint32_t timeout_ms, struct hm_buf *why)
{
    hm_ms now = hm_now_ms();
    hm_ms end = now + timeout_ms;
    hm_ms joins_until = now + REFUSED_MS;
    unsigned conditions = 0;
    enum hm_status status = query_summary(plan, why, &conditions);
    while (status != HM_OK && now < (needs_operator(status, conditions) ? joins_until : end)) {
        pause_step();
        now = hm_now_ms();
        if (!needs_operator(status, conditions)) {
            joins_until = now + REFUSED_MS;
        }
        status = query_summary(plan, why, &conditions);
    }
    if (status == HM_UNREACHABLE || why->size == 0) {
        hm_buf_clear(why);
        read_log(why);
    }
    return status == HM_OK;
}

bool hm_setup_query_members(const struct hm_setup_plan *plan, const struct hm_message *query,
                            hm_ms timeout, struct hm_arena *arena, struct hm_message *reply)
{
    HM_LOCAL(hm_buf, path);
    if (hm_setup_has_daemon(plan)) {
        hm_setup_find_socket(plan, &path);
    } else {
        hm_control_path(hm_setup_name_nginx(plan).text, &path);
    }
    return hm_control_query(hm_buf_text(&path), query, timeout, HM_MSG_members_reply, arena, reply);
}

/* ---- DNS ---- */

/* Queries this machine's own name, because other DNS servers also serve home.arpa (RFC 8375).
 * Without role host there is no such name, so the SOA record is queried instead. */
static bool names_machine(const struct hm_setup_plan *plan, const struct hm_addr *server,
                          const char *zone, uint32_t timeout_ms)
{
    char name[DOMAIN_SIZE];
    struct hm_dns_response reply;
    bool host = plan->roles & HM_SETUP_HOST;
    uint16_t type = HM_DNS_TYPE_SOA;
    if (host) {
        type = plan->own.family == 4 ? HM_DNS_TYPE_A : HM_DNS_TYPE_AAAA;
    }
    snprintf(name, sizeof name, "%s%s%s", host ? plan->name.text : "", host ? ".host." : "", zone);
    return hm_dns_probe_query(server, name, type, timeout_ms, &reply) == HM_OK &&
           reply.code == HM_DNS_NO_ERROR && reply.answers > 0;
}

/* Returns true if the DNS server answers for the zone with the cluster's data. A zone may have
 * only static records, or be a secondary zone that was not transferred; the server's response
 * code must then match the node's. */
static bool knows_zone(const struct hm_setup_plan *plan, const struct hm_addr *server,
                       const char *zone, uint32_t timeout_ms, bool settled)
{
    struct hm_dns_response theirs;
    struct hm_dns_response own;
    if (names_machine(plan, server, zone, timeout_ms)) {
        return true;
    }
    if (!settled || names_machine(plan, &plan->dns, zone, timeout_ms)) {
        return false;
    }
    return hm_dns_probe_query(server, zone, HM_DNS_TYPE_SOA, timeout_ms, &theirs) == HM_OK &&
           hm_dns_probe_query(&plan->dns, zone, HM_DNS_TYPE_SOA, timeout_ms, &own) == HM_OK &&
           theirs.code == own.code;
}

bool hm_setup_await_dns(const struct hm_setup_plan *plan, const struct hm_addr *server,
                        uint32_t timeout_ms)
{
    size_t known = 0;
    hm_ms now = hm_now_ms();
    hm_ms settled = server == &plan->dns ? now + SETTLE_MS : now;
    for (hm_ms end = now + timeout_ms; known < plan->zone_count && now < end; now = hm_now_ms()) {
        uint32_t left_ms = (uint32_t)hm_min(end - now, ANSWER_MS);
        if (knows_zone(plan, server, plan->zones[known], left_ms, now >= settled)) {
            known++;
        } else {
            pause_step();
        }
    }
    return known == plan->zone_count;
}

bool hm_setup_hides_records(const struct hm_setup_plan *plan, const struct hm_addr *server,
                            const char *zone)
{
    static const uint16_t types[] = {HM_DNS_TYPE_MX, HM_DNS_TYPE_TXT, HM_DNS_TYPE_SOA,
                                     HM_DNS_TYPE_A};
    struct hm_dns_response theirs;
    struct hm_dns_response own;
    bool hides = false;
    for (size_t i = 0; i < HM_COUNT(types) && !hides; i++) {
        if (hm_dns_probe_query(server, zone, types[i], ANSWER_MS, &theirs) != HM_OK ||
            (types[i] == HM_DNS_TYPE_SOA && theirs.answers == 0)) {
            break; /* some ISPs answer A queries for any name, but without an SOA record */
        }
        hides = theirs.answers > 0 &&
                !(hm_dns_probe_query(&plan->dns, zone, types[i], ANSWER_MS, &own) == HM_OK &&
                  own.answers);
    }
    return hides;
}

/* ---- nginx ---- */

enum hm_status hm_setup_query_nginx(const struct hm_setup_plan *plan, struct hm_buf *why)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, verdict);
    hm_control_path(hm_setup_name_nginx(plan).text, &path);
    if (!why) {
        why = &verdict;
    }
    unsigned conditions = 0;
    enum hm_status status = query_summary_at(hm_buf_text(&path), why, &conditions);
    /* The node still belongs to the cluster from before a restore. */
    bool is_left = status == HM_NOT_READY &&
                   (conditions & (HM_NODE_MISSED_RESTORE | HM_NODE_REVOKED_IN_RESTORE));
    return is_left ? HM_DENIED : status;
}

/* True if nginx's running node has the key in its data directory. After a reload the previous node
 * still responds for a moment. */
static bool nginx_uses_stored_key(const struct hm_setup_plan *plan)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, error);
    HM_LOCAL(hm_node_key, key);
    struct hm_key seed;
    struct hm_message reply;
    if (hm_setup_read_node_key(HM_SETUP_NGINX_DATA "/node", &seed, &error) != HM_OK) {
        return false;
    }
    hm_node_key_init(&key, seed.bytes);
    hm_key_wipe(&seed);
    hm_control_path(hm_setup_name_nginx(plan).text, &path);
    return hm_control_query(hm_buf_text(&path), &HM_MSG(status_query), ANSWER_MS,
                            HM_MSG_status_reply, &arena, &reply) &&
           hm_text_is(hm_status_field(&reply.status_reply, "node_key"), HM_ID_TEXT(&key.id));
}

bool hm_setup_await_nginx(const struct hm_setup_plan *plan, bool any, uint32_t timeout_ms)
{
    const struct hm_addr local = {.family = 4, .ip = {127, 0, 0, 1}, .port = plan->http_port};
    hm_ms end = hm_now_ms() + timeout_ms;
    hm_ms joins_until = hm_now_ms() + REFUSED_MS;
    struct hm_http_reply reply;
    /* nginx keeps serving its table while its new node joins, and that join may still fail. */
    hm_ms join_may_fail_until = hm_min(end, joins_until);
    /* With a new key, nginx counts as a member only after the node with that key reports its
     * membership. */
    bool is_out = plan->request->renews_keys;
    bool has_old_key = is_out;
    do { /* a server block of another site may answer during the reload */
        has_old_key = has_old_key && !nginx_uses_stored_key(plan);
        enum hm_status status = has_old_key ? HM_UNREACHABLE : hm_setup_query_nginx(plan, NULL);
        bool may_join =
            status == HM_UNREACHABLE || status == HM_NOT_READY || status == HM_NOT_FOUND;
        is_out = status == HM_REMOVED || status == HM_DENIED || status == HM_NAME_TAKEN ||
                 (is_out && may_join);
        if (status != HM_DENIED) {
            joins_until = hm_now_ms() + REFUSED_MS;
        }
        bool may_probe = !is_out && (!may_join || hm_now_ms() >= join_may_fail_until);
        if (may_probe &&
            hm_http_probe_status(&local, HM_SETUP_NGINX_STATUS, "/", ANSWER_MS, &reply) == HM_OK &&
            (any || (reply.code == HTTP_OK && reply.json))) {
            return true;
        }
        pause_step();
    } while (hm_now_ms() < hm_min(end, joins_until));
    return false;
}
