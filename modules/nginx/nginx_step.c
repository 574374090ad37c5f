/* Step that configures and starts nginx; the texts of its files are in config_generator.c. If
 * nginx refuses the new files they are removed again, since nginx must be able to restart. */
#include "core/cli/cli.h"
#include "core/io/interface_addresses.h"
#include "core/io/text_file.h"
#include "core/machine/http_probe.h"
#include "core/machine/systemd.h"
#include "modules/control/control_restore.h"
#include "modules/lib/machine/process_age.h"
#include "modules/nginx/admin.h"
#include "modules/setup/config_generator.h"
#include "modules/setup/service_readiness.h"

#include <hivemind/system.h>

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#define UNIT         "nginx.service"
#define DEFAULT_SITE "/etc/nginx/sites-enabled/default" /* Debian's default site, on port 80 */
/* Time to wait until nginx is ready; after a restore, the old nginx node must first be removed. */
#define READY_MS    40000
#define JOURNAL_MS  5000
#define ALIVE_CODE  204
#define RELOADED_MS 3000

/* ---- testing the configuration ---- */

static bool includes_modules(const struct hm_nginx_install *nginx)
{
    HM_LOCAL(hm_buf, conf);
    return !hm_text_read(nginx->conf, &conf) ||
           memmem(conf.data, conf.size, "modules-enabled", 15) != NULL;
}

static bool accepts_files(const struct hm_setup_plan *plan)
{
    HM_LOCAL(hm_buf, why);
    bool is_valid = hm_nginx_accepts(&plan->nginx, &why);
    if (!is_valid) {
        hm_print_error(
            "nginx rejected the generated configuration, so the changes were reverted: %s%s",
            hm_buf_text(&why),
            includes_modules(&plan->nginx)
                ? ""
                : ". Add `include /etc/nginx/modules-enabled/*.conf;` at the top of nginx.conf");
    }
    return is_valid;
}

/* ---- its files ---- */

static int put_files(struct hm_setup_steps *steps, bool *changed, bool *edited)
{
    HM_LOCAL(hm_setup_file, node);
    HM_LOCAL(hm_setup_file, sites);
    HM_LOCAL(hm_setup_file, snippet);
    HM_LOCAL(hm_buf, text);
    hm_setup_write_nginx_node(steps->plan, &text);
    int code = hm_setup_put(steps, HM_SETUP_NGINX_NODE, &text, &node);
    if (code == EXIT_OK) {
        hm_buf_clear(&text);
        hm_setup_write_nginx_sites(steps->plan, &text);
        code = hm_setup_put(steps, HM_SETUP_NGINX_SITES, &text, &sites);
    }
    if (code == EXIT_OK) {
        hm_buf_clear(&text);
        hm_setup_write_nginx_snippet(steps->plan, &text);
        code = hm_setup_put(steps, HM_SETUP_NGINX_SNIPPET, &text, &snippet);
        (void)mkdir(HM_SETUP_NGINX_INCLUDES, 0755); /* nginx also starts without the directory */
    }
    *changed = hm_setup_was_put(&node) || hm_setup_was_put(&sites) || hm_setup_was_put(&snippet);
    *edited = sites.was == HM_MADE_EDITED;
    if (code == EXIT_OK && *changed && !accepts_files(steps->plan)) {
        code = EXIT_FAILED;
    }
    if (code != EXIT_OK) {
        hm_setup_revert(&node);
        hm_setup_revert(&sites);
        hm_setup_revert(&snippet);
    }
    return code;
}

/* ---- start and reload ---- */

static bool has_default_site(void)
{
    HM_LOCAL(hm_buf, site);
    return hm_text_read(DEFAULT_SITE, &site) && memmem(site.data, site.size, "listen 80", 9);
}

/* True if no other web server uses nginx's port. */
static bool is_port_free(const struct hm_setup_plan *plan)
{
    struct hm_port_owner owners[8];
    size_t count = hm_port_owners(plan->http_port, owners, HM_COUNT(owners));
    for (size_t i = 0; i < count; i++) {
        bool local = hm_addr_is_loopback(&owners[i].addr);
        if (owners[i].tcp && !local && strncmp(owners[i].program, "nginx", 5) != 0) {
            HM_LOCAL(hm_buf, who);
            hm_port_owner_describe(&owners[i], &who);
            hm_print_error("the HTTP port for nginx is in use by %s. Stop that process, or choose "
                           "another port:\n"
                           "  %s%s --http-port 8080",
                           hm_buf_text(&who),
                           plan->http_port == 80 && has_default_site() ? "rm " DEFAULT_SITE "; "
                                                                       : "",
                           plan->request->again);
            return false;
        }
    }
    return true;
}

int hm_setup_step_web_port(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    bool checks = !plan->configured && (plan->roles & HM_SETUP_NGINX);
    return !checks || is_port_free(plan) ? EXIT_OK : EXIT_FAILED;
}

/* Moves the nginx node's data away if it would prevent joining: it belongs to another cluster
 * (as after `apt purge hivemind`), its key is revoked in the backup, or another machine uses its
 * identity. */
static int leave_old_cluster(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    uint64_t was = hm_setup_read_cluster(HM_SETUP_NGINX_DATA "/node");
    uint64_t is = hm_setup_has_daemon(plan)
                      ? hm_setup_read_cluster((const char *)plan->location.data.data)
                      : plan->request->cluster;
    struct hm_buf error = {0};
    struct hm_key seed;
    HM_LOCAL(hm_buf, unreadable); /* discarded: the setup step for the key reports this error */
    bool is_revoked =
        plan->request->backup && !plan->votes &&
        hm_setup_read_node_key(HM_SETUP_NGINX_DATA "/node", &seed, &unreadable) == HM_OK &&
        hm_restore_is_revoked(plan->request->backup, &seed);
    hm_key_wipe(&seed);
    HM_LOCAL(hm_buf, why);
    bool is_copy = hm_setup_has_daemon(plan) && hm_setup_query_any_nginx(&why) == HM_NAME_TAKEN &&
                   strstr(hm_buf_text(&why), HM_COPY_REFUSAL) &&
                   !strstr(hm_buf_text(&why), "without proof");
    if (!is_revoked && !is_copy && (was == 0 || is == 0 || was == is)) {
        return EXIT_OK;
    }
    /* Stop nginx first, because it would write the data again. */
    return hm_succeeded_or_report(hm_unit_run_verb("stop", NULL, UNIT, &error), &error)
               ? hm_setup_quarantine(HM_SETUP_NGINX_DATA)
               : EXIT_FAILED;
}

/* Prints why nginx does not start. systemd only reports a failure; the reason is in the journal
 * since `start`. */
static void print_failure(const struct hm_buf *error, const struct timespec *start)
{
    char since[32];
    const char *const argv[] = {"journalctl", "--quiet",      "--no-pager", "--output=cat",
                                since,        "--unit=" UNIT, NULL};
    HM_LOCAL(hm_program_result, result);
    snprintf(since, sizeof since, "--since=@%lld", (long long)start->tv_sec);
    bool has_reason = hm_program_run(argv, JOURNAL_MS, &result) == HM_OK &&
                      memmem(result.output.data, result.output.size, "[emerg]", 7);
    struct hm_bytes why = has_reason ? hm_nginx_find_reason(&result.output) : (struct hm_bytes){0};
    if (has_reason) {
        bool port_80 = memmem(why.data, why.size, ":80 failed", 10) && has_default_site();
        hm_print_error("nginx failed to start: %.*s%s", HM_TEXT(why),
                       port_80 ? ". The default nginx site listens on port 80; disable it with:\n"
                                 "  rm " DEFAULT_SITE
                               : "");
    } else {
        hm_print_error("%.*s\n"
                       "For details, run:\n"
                       "  journalctl -u nginx",
                       HM_TEXT(*error));
    }
}

/* Starts nginx, or reloads it, which loses no requests. Also reloads if nginx is older than the
 * files, or if its node is not running or has left the cluster, because an earlier run may have
 * been interrupted. */
static int start_nginx(struct hm_setup_steps *steps, bool changed)
{
    static const char *const files[] = {HM_SETUP_NGINX_NODE,
                                        HM_SETUP_NGINX_SITES,
                                        HM_SETUP_NGINX_SNIPPET,
                                        HM_SETUP_KEY,
                                        HM_SETUP_NGINX_DATA "/node/" HM_NODE_ENDORSEMENT_FILE,
                                        NULL};
    struct hm_unit unit;
    HM_LOCAL(hm_buf, error);
    enum hm_status status = HM_OK;
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    hm_unit_query(UNIT, &unit);
    bool active = strcmp(unit.active, "active") == 0;
    enum hm_status node = hm_setup_query_nginx(steps->plan, NULL);
    changed = changed || node == HM_REMOVED || node == HM_UNREACHABLE ||
              hm_process_is_older(unit.pid, true, files);
    if (!active || !unit.enabled) {
        status = hm_unit_run_verb("enable", "--now", UNIT, &error);
    }
    if (status == HM_OK && active && changed) {
        status = hm_unit_run_verb("reload", NULL, UNIT, &error);
    }
    if (status != HM_OK) {
        print_failure(&error, &now);
    } else if (!active || changed) {
        hm_setup_print(steps, active ? "reloaded " UNIT : "started " UNIT);
    }
    return status == HM_OK ? EXIT_OK : EXIT_FAILED;
}

/* Checks that the virtual hosts are served at this machine's address. nginx prefers server
 * blocks that listen on a specific address to wildcard listeners. */
static bool has_local_address(const struct hm_setup_plan *plan)
{
    struct hm_http_reply reply;
    struct hm_addr own = plan->own;
    char text[HM_ADDR_TEXT_BYTES];
    own.port = plan->http_port;
    /* Just after a reload, workers with the old configuration may still respond. */
    hm_ms until = hm_now_ms() + RELOADED_MS;
    do {
        reply = (struct hm_http_reply){0};
        if (!hm_route_is_own(&own) ||
            hm_http_probe_status(&own, HM_SETUP_NGINX_STATUS, HM_SETUP_NGINX_ALIVE, READY_MS,
                                 &reply) != HM_OK) {
            return true;
        }
    } while (reply.code != ALIVE_CODE && hm_now_ms() < until && poll(NULL, 0, 100) == 0);
    if (reply.code != ALIVE_CODE) {
        hm_addr_format(&own, text);
        hm_print_error("another nginx server block has `listen %s`, so the cluster's virtual hosts "
                       "are not served at that address. Add `listen %s;` to both server blocks "
                       "in " HM_SETUP_NGINX_SITES ", and reload nginx",
                       text, text);
    }
    return reply.code == ALIVE_CODE;
}

int hm_setup_step_nginx(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    bool changed;
    bool edited;
    if (!(plan->roles & HM_SETUP_NGINX)) {
        return EXIT_OK;
    }
    if (!is_port_free(plan)) {
        return EXIT_FAILED;
    }
    int code = put_files(steps, &changed, &edited);
    code = code == EXIT_OK && plan->systemd ? leave_old_cluster(steps) : code;
    code = code == EXIT_OK ? hm_setup_give_nginx_key(plan) : code;
    if (code != EXIT_OK) {
        return code;
    }
    if (!plan->systemd) {
        steps->waits = steps->waits || changed || !hm_setup_await_nginx(plan, true, 0);
        return EXIT_OK;
    }
    code = start_nginx(steps, changed);
    if (code == EXIT_OK && !hm_setup_await_nginx(plan, edited, READY_MS)) {
        HM_LOCAL(hm_buf, why);
        enum hm_status status = hm_setup_query_nginx(plan, &why);
        if (status == HM_DENIED) {
            hm_print_error("%s", hm_buf_text(&why));
        } else if (status == HM_NAME_TAKEN || status == HM_NOT_FOUND) {
            hm_print_error("the nginx node cannot join the cluster: %s%s", hm_buf_text(&why),
                           plan->request->backup && status == HM_NAME_TAKEN
                               ? ". If that is the nginx node of the lost machine, remove it with "
                                 "`hivemind revoke`"
                               : "");
        } else {
            hm_print_error("nginx is running, but has not loaded the service catalog after %d s. "
                           "Check the nginx error log and `hivemind members`",
                           READY_MS / 1000);
        }
        code = EXIT_FAILED;
    }
    return code == EXIT_OK && !edited && !has_local_address(plan) ? EXIT_FAILED : code;
}
