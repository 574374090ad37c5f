/* The pages are installed with the program, so the manual is available on servers that have no
 * source tree. tests/system/cli/test_manual.py checks that every page has a topic. */
#include "core/cli/help_topics.h"

#include "core/base/words.h"
#include "core/cli/cli.h"
#include "core/cli/markdown.h"
#include "core/io/text_file.h"
#include "core/machine/program.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define WIDTH     80
#define WIDTH_MAX 100

const struct hm_topic hm_topics[] = {
    {"quick-start", "get-started/quick-start.md", NULL, "try Hivemind on one machine"},
    {"concepts", "get-started/concepts.md", NULL, "concepts and glossary"},
    {"install", "get-started/install.md", NULL, "install Hivemind and create a cluster"},
    {"three-node-cluster", "get-started/three-node-cluster.md", NULL,
     "a cluster that tolerates the failure of one server"},
    {"home-server", "get-started/home-server.md", NULL,
     "names for the applications on a home server"},
    {"register-services", "how-to/register-services.md", NULL, "register and deregister services"},
    {"health-checks", "how-to/health-checks.md", NULL, "configure health checks"},
    {"maintenance", "how-to/drain-and-maintenance.md", NULL,
     "drain, restart, replace and decommission machines"},
    {"containers", "how-to/containers.md", NULL, "register Docker and Podman containers by label"},
    {"lite-client", "how-to/lite-client.md", NULL, "register services with hivemind-lite"},
    {"autoscaler", "how-to/autoscaling.md", NULL, "start and stop hosts automatically"},
    {"nginx", "how-to/nginx-module.md", NULL, "set up nginx as a reverse proxy"},
    {"load-balancing", "how-to/load-balancing.md", NULL, "load balancing, retries and failover"},
    {"sticky-sessions", "how-to/sticky-sessions.md", NULL, "keep a client on one instance"},
    {"ip-allowlists", "how-to/ip-allowlists.md", NULL, "restrict a site to certain networks"},
    {"redirects", "how-to/redirects.md", NULL, "redirect one host name to another"},
    {"tcp-udp-proxying", "how-to/tcp-udp-proxying.md", NULL, "proxy TCP and UDP"},
    {"https", "how-to/https.md", NULL, "automatic HTTPS with ACME"},
    {"own-certificates", "how-to/own-certificates.md", NULL, "use your own certificates"},
    {"certbot", "how-to/certbot.md", NULL, "obtain certificates with Certbot"},
    {"dns-challenge", "how-to/dns-challenge.md", NULL,
     "obtain certificates with the DNS challenge"},
    {"nginx-without-module", "how-to/nginx-without-module.md", NULL,
     "use nginx without the Hivemind module"},
    {"vip", "how-to/virtual-ip-failover.md", NULL, "virtual IP failover"},
    {"forwarding", "how-to/forward-a-zone.md", NULL, "forward a zone from your DNS resolvers"},
    {"static-records", "how-to/static-records.md", NULL, "add static DNS records"},
    {"import-a-zone", "how-to/import-a-zone.md", NULL, "import a zone or serve a zone file"},
    {"srv-discovery", "how-to/srv-discovery.md", NULL, "discover services through SRV records"},
    {"transfers", "how-to/zone-transfers.md", NULL, "transfer zones to secondary servers"},
    {"secondary-zones", "how-to/secondary-zones.md", NULL,
     "serve a zone from another primary server"},
    {"dynamic-updates", "how-to/dynamic-updates.md", NULL, "accept dynamic DNS updates"},
    {"tsig-keys", "how-to/tsig-keys.md", NULL, "manage TSIG keys"},
    {"dnssec", "how-to/dnssec.md", NULL, "sign a zone with DNSSEC"},
    {"dnssec-key-rollover", "how-to/dnssec-key-rollover.md", NULL, "replace DNSSEC keys"},
    {"joining", "how-to/add-and-remove-nodes.md", NULL, "add and remove nodes"},
    {"networking", "how-to/networking.md", NULL, "firewall ports and IP addresses"},
    {"ports", "how-to/networking.md", "Ports", "the firewall ports to open"},
    {"systemd", "how-to/systemd.md", NULL, "run a node with systemd"},
    {"upgrade", "how-to/rolling-upgrade.md", NULL, "rolling upgrade and rollback"},
    {"backup", "how-to/backup-and-restore.md", NULL, "backups and disaster recovery"},
    {"restore", "how-to/backup-and-restore.md", "Restore a cluster",
     "restore a cluster from a backup"},
    {"recovery", "how-to/quorum-loss.md", NULL, "recover from quorum loss"},
    {"monitoring", "how-to/monitoring.md", NULL, "metrics, alerts and the dashboard"},
    {"prometheus", "how-to/prometheus.md", NULL, "service discovery for Prometheus"},
    {"web-ui", "how-to/web-ui-and-http-api.md", NULL, "enable the web UI and the HTTP API"},
    {"troubleshooting", "how-to/troubleshooting.md", NULL, "solve problems by symptom"},
    {"multi-datacenter", "how-to/multi-datacenter.md", NULL, "DNS failover between data centers"},
    {"migrate-from-consul", "how-to/migrate-from-consul.md", NULL, "migrate from Consul"},
    {"packages", "how-to/apt-repository.md", NULL, "host an apt repository"},
    {"ansible", "how-to/ansible.md", NULL, "deploy nodes with Ansible"},
    {"run-in-a-container", "how-to/run-in-a-container.md", NULL, "run a node in a container"},
    {"nginx-container", "how-to/nginx-in-a-container.md", NULL,
     "run nginx with the module in a container"},
    {"uninstall", "how-to/uninstall.md", NULL, "uninstall Hivemind"},
    {"cli", "reference/cli.md", NULL, "all commands and options"},
    {"configuration", "reference/configuration.md", NULL, "all keys of the configuration file"},
    {"nginx-directives", "reference/nginx.md", NULL, "nginx directives and variables"},
    {"zones", "reference/dns.md", NULL, "DNS names, zone settings and filters"},
    {"http-api", "reference/http-api.md", NULL, "all endpoints of the HTTP API"},
    {"consul", "reference/consul-api.md", NULL, "the Consul-compatible API"},
    {"metrics", "reference/metrics.md", NULL, "all Prometheus metrics"},
    {"doctor-checks", "reference/doctor.md", NULL, "the checks of `hivemind doctor`"},
    {"limits", "reference/limits.md", NULL, "size and count limits"},
    {"architecture", "explanation/architecture.md", NULL, "how Hivemind works"},
    {"consistency", "explanation/consistency.md", NULL, "consistency, quorum and leader election"},
    {"quorum", "explanation/consistency.md", "Without a quorum", "what works without a quorum"},
    {"bootstrap", "explanation/consistency.md", "Bootstrapping a cluster",
     "how a cluster is bootstrapped"},
    {"membership", "explanation/failure-detection.md", NULL, "how failed nodes are detected"},
    {"failure-scenarios", "explanation/failure-scenarios.md", NULL,
     "what Hivemind does after each kind of failure"},
    {"virtual-ips", "explanation/virtual-ips.md", NULL,
     "guarantees and timing of virtual IP failover"},
    {"federation", "explanation/federation.md", NULL, "how data centers are federated"},
    {"performance", "explanation/performance.md", NULL, "measured speed and resource usage"},
    {"modules", "develop/plugins.md", NULL, "write a role, a middleware or a command"},
    {"role-records", "develop/dns-records.md", NULL, "publish DNS records from a role"},
    {"custom-events", "develop/custom-events.md", NULL, "send and handle custom events"},
    {"logs", "develop/replicated-logs.md", NULL, "replicated logs for applications"},
    {"libhivemind", "develop/libhivemind.md", NULL, "embed a replicated log in a C program"},
    {"unique-names", "develop/unique-names.md", NULL, "unique names for applications"},
    {"datasets", "develop/store.md", NULL, "the replicated store"},
    {"code-tour", "internals/code-tour.md", NULL, "a guide to the source code"},
    {"wire", "internals/wire-format.md", NULL, "encryption and authentication between nodes"},
    {"messages", "internals/protocol.md", NULL, "all protocol messages"},
    {"security", "security/index.md", NULL, "the threat model and vulnerability reports"},
    {"message-policy", "security/policy.md", NULL, "who may send and receive each message"},
    {"keys", "security/node-keys.md", NULL, "authorize and revoke nodes"},
    {"cluster-key", "security/rotate-cluster-key.md", NULL, "rotate the cluster key"},
    {"compromised-control-node", "security/compromised-control-node.md", NULL,
     "recover from a compromised control node"},
    {0},
};

/* ---- topics ---- */

bool hm_document_read(const char *name, struct hm_buf *text)
{
    char path[PATH_MAX];
    bool found = hm_program_file("../share/hivemind/help", "../../docs/help", name, path) &&
                 hm_text_read(path, text);
    if (!found) {
        hm_complain("cannot read the manual page share/hivemind/help/%s: %s. Reinstall Hivemind",
                    name, strerror(errno));
    }
    return found;
}

static void print_markdown(struct hm_bytes text)
{
    struct winsize window;
    size_t width =
        ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_col ? window.ws_col : WIDTH;
    hm_markdown_print(text, hm_min(width, WIDTH_MAX), isatty(STDOUT_FILENO));
}

/* Returns whether `file` is `name`, with or without ".md". */
static bool is_file_named(const char *file, const char *name)
{
    size_t size = strlen(name);
    return strncasecmp(file, name, size) == 0 &&
           (file[size] == '\0' || strcmp(file + size, ".md") == 0);
}

const struct hm_topic *hm_topic_find(const char *name)
{
    const struct hm_topic *by_file = NULL;
    for (const struct hm_topic *topic = hm_topics; topic->name; topic++) {
        if (strcmp(topic->name, name) == 0) {
            return topic;
        }
        const char *base_name = strrchr(topic->file, '/') + 1;
        if (!topic->heading &&
            (is_file_named(topic->file, name) || is_file_named(base_name, name))) {
            by_file = topic;
        }
    }
    return by_file;
}

int hm_topic_print(const struct hm_topic *topic)
{
    HM_LOCAL(hm_buf, text);
    if (!hm_document_read(topic->file, &text)) {
        return EXIT_FAILED;
    }
    struct hm_bytes rest = hm_buf_view(&text);
    struct hm_markdown_section section;
    while (hm_markdown_next_section(&rest, &section)) {
        if (!topic->heading || hm_text_is(section.title, topic->heading)) {
            print_markdown(section.text);
            return EXIT_OK;
        }
    }
    hm_complain("topic '%s' not found in the manual page %s. Reinstall Hivemind", topic->name,
                topic->file);
    return EXIT_FAILED;
}

/* ---- search ---- */

struct search {
    char *const *words;
    size_t word_count;
    struct hm_buf list; /* one line for each match */
    size_t match_count;
    size_t title_count; /* matches that are the title of a page */
    struct hm_buf best; /* the first matching page, or else the first matching section */
};

static bool contains_word(struct hm_bytes title, const char *word)
{
    size_t size = strlen(word);
    for (size_t i = 0; size && i + size <= title.size; i++) {
        if ((i == 0 || !isalnum(title.data[i - 1])) &&
            strncasecmp((const char *)title.data + i, word, size) == 0) {
            return true;
        }
    }
    return false;
}

static bool matches_heading(const struct search *search, const struct hm_topic *topic,
                            struct hm_bytes title)
{
    for (size_t i = 0; i < search->word_count; i++) {
        const char *word = search->words[i];
        if (strcmp(word, topic->name) != 0 && !contains_word(title, word)) {
            return false;
        }
    }
    return true;
}

static void search_page(struct search *search, const struct hm_topic *topic, struct hm_bytes rest)
{
    struct hm_markdown_section section;
    const uint8_t *matched_end = rest.data; /* a match includes its subsections */
    while (hm_markdown_next_section(&rest, &section)) {
        if (section.text.data < matched_end || !matches_heading(search, topic, section.title)) {
            continue;
        }
        matched_end = section.text.data + section.text.size;
        search->match_count++;
        search->title_count += section.level == 1;
        hm_buf_printf(&search->list, "  %-22s %.*s\n", topic->name, HM_TEXT(section.title));
        if (search->match_count == 1 || (section.level == 1 && search->title_count == 1)) {
            hm_buf_clear(&search->best);
            hm_buf_printf(&search->best, "%.*s", HM_TEXT(section.text));
        }
    }
}

static int print_matches(struct search *search)
{
    if (search->match_count == 0) {
        hm_complain(
            "no command, help topic or heading matches '%s%s'. To list commands and topics, "
            "run:\n  hivemind help",
            search->words[0], search->word_count > 1 ? " ..." : "");
        return EXIT_USAGE;
    }
    bool has_best = search->match_count == 1 || search->title_count == 1;
    if (has_best) {
        print_markdown(hm_buf_view(&search->best));
    }
    if (search->match_count > 1) {
        printf("%sMatching topics and headings:\n%s\n"
               "`hivemind help TOPIC` prints a page, and `hivemind help TOPIC WORD` a section.\n",
               has_best ? "\n" : "", hm_buf_text(&search->list));
    }
    return EXIT_OK;
}

int hm_topic_search(char *const *words, size_t count)
{
    struct search search = {.words = words, .word_count = count};
    bool is_readable = true;
    for (const struct hm_topic *topic = hm_topics; is_readable && topic->name; topic++) {
        /* The names of protocol messages would outnumber the useful matches. */
        bool is_skipped = strstr(topic->file, "internals/") && strcmp(words[0], topic->name) != 0;
        if (!topic->heading && !is_skipped) {
            HM_LOCAL(hm_buf, text);
            is_readable = hm_document_read(topic->file, &text);
            search_page(&search, topic, hm_buf_view(&text));
        }
    }
    int exit_code = is_readable ? print_matches(&search) : EXIT_FAILED;
    hm_buf_fini(&search.list);
    hm_buf_fini(&search.best);
    return exit_code;
}
