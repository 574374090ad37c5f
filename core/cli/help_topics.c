/* `hivemind help TOPIC`: prints a document of docs/, or a section of one. The documents are
 * installed with the program, for servers without the source tree. */
#include "core/cli/help_topics.h"

#include "core/cli/cli.h"
#include "core/cli/markdown.h"
#include "core/io/text_file.h"
#include "core/machine/program.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define WIDTH     80
#define WIDTH_MAX 100

const struct hm_topic hm_topics[] = {
    {"install", "INSTALL.md", NULL, "from a new machine to the first answer"},
    {"nodes", "NODES.md", NULL, "a node's file, ports, addresses, stopping"},
    {"ports", "NODES.md", "Ports", "which ports to open, and to which machines"},
    {"quorum", "NODES.md", "Without a quorum", "what works while control nodes are down"},
    {"joining", "JOINING.md", NULL, "how a machine becomes a node with a token"},
    {"founding", "FOUNDING.md", NULL, "how a cluster is founded"},
    {"zones", "DNS.md", NULL, "which names are answered, and which service gets a virtual host"},
    {"forwarding", "DNS.md", "Your resolvers forward the zone",
     "unbound, dnsmasq, systemd-resolved"},
    {"transfers", "TRANSFERS.md", NULL, "other name servers, and who may update a zone"},
    {"dnssec", "DNSSEC.md", NULL, "zones that sign themselves"},
    {"nginx", "NGINX.md", NULL, "the nginx module, and nginx without it"},
    {"containers", "CONTAINERS.md", NULL, "containers that announce themselves by a label"},
    {"devices", "LITE.md", NULL, "hivemind-lite"},
    {"upgrade", "UPGRADE.md", NULL, "upgrading a cluster while it runs"},
    {"keys", "KEYS.md", NULL, "who may be a member; putting a machine out"},
    {"intruders", "INTRUDERS.md", NULL, "what a machine that was broken into can do"},
    {"recovery", "RECOVERY.md", NULL, "after the loss of a majority of the control nodes"},
    {"restore", "RECOVERY.md", "When every control node is lost", "one command, with a backup"},
    {"backup", "RECOVERY.md", "Backups", "the daily ones, and what is in them"},
    {"troubleshooting", "DOCTOR.md", NULL, "what `hivemind doctor` checks, and why"},
    {"monitoring", "METRICS.md", NULL, "metrics, alerts and a dashboard"},
    {"limits", "LIMITS.md", NULL, "how much of everything there can be"},
    {"performance", "PERFORMANCE.md", NULL, "how fast and how small it is, measured"},
    {"own-events", "EVENTS.md", NULL, "events of your own, and a role that reacts to them"},
    {"modules", "MODULES.md", NULL, "a role, a middleware or a command of your own"},
    {"logs", "LOG.md", NULL, "replicated logs for applications"},
    {"unique-names", "NAMES.md", NULL, "unique names for applications"},
    {"datasets", "STORE.md", NULL, "small data that every site can read and write"},
    {"floating-addresses", "VIP.md", NULL, "addresses that move to a healthy host"},
    {"autoscaler", "AUTOSCALER.md", NULL, "hosts that are started and stopped by themselves"},
    {"data-centres", "FEDERATION.md", NULL, "several clusters that know each other"},
    {"http-api", "HTTP.md", NULL, "the HTTP API, and all its paths"},
    {"consul", "CONSUL.md", NULL, "programs that were written for Consul"},
    {"architecture", "ARCHITECTURE.md", NULL, "how the program is built, and where to begin"},
    {"membership", "MEMBERSHIP.md", NULL, "how members watch each other, and what it costs"},
    {"wire", "WIRE.md", NULL, "how messages between nodes are sealed"},
    {"messages", "internals/protocol.md", NULL, "every message between nodes"},
    {"home-server", "recipes/home-server.md", NULL, "applications at home, found by their names"},
    {"three-servers", "recipes/three-servers.md", NULL,
     "a small company, where any server may fail"},
    {"maintenance", "recipes/maintenance.md", NULL, "restarting, removing and replacing machines"},
    {"packages", "recipes/packages.md", NULL, "a repository for apt that a member hands out"},
    {"new-release", "recipes/new-release.md", NULL, "upgrading while the cluster runs"},
    {"cluster-key", "recipes/cluster-key.md", NULL, "after a break-in; changing the cluster key"},
    {"ansible", "recipes/ansible.md", NULL, "one template for all nodes"},
    {"container", "recipes/container.md", NULL, "an image with the node in it, for podman"},
    {"nginx-container", "recipes/nginx-container.md", NULL, "an image with nginx as a member"},
    {"certbot", "recipes/certbot.md", NULL, "certificates from certbot, for sites on the Internet"},
    {"certificates", "recipes/certificates.md", NULL,
     "certificates for any name in a zone, by DNS"},
    {"prometheus", "recipes/prometheus.md", NULL, "Prometheus finds its targets by itself"},
    {0},
};

bool hm_document_read(const char *name, struct hm_buf *text)
{
    char path[PATH_MAX];
    bool found = hm_program_file("../share/hivemind/help", "../../docs/help", name, path) &&
                 hm_text_read(path, text);
    if (!found) {
        hm_complain("the document %s is not installed (share/hivemind/help/%s): %s", name, name,
                    strerror(errno));
    }
    return found;
}

static size_t terminal_width(void)
{
    struct winsize window;
    size_t width =
        ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_col ? window.ws_col : WIDTH;
    return hm_min(width, WIDTH_MAX);
}

/* Is it the whole document NAME, or NAME.md? */
static bool is_document(const struct hm_topic *topic, const char *name)
{
    const char *slash = strrchr(topic->file, '/');
    const char *file = slash ? slash + 1 : topic->file;
    size_t size = strlen(name);
    return !topic->heading && strncasecmp(file, name, size) == 0 &&
           (file[size] == '\0' || strcmp(file + size, ".md") == 0);
}

const struct hm_topic *hm_topic_find(const char *name)
{
    const struct hm_topic *topic = hm_topics;
    while (topic->name && strcmp(topic->name, name) != 0 && !is_document(topic, name)) {
        topic++;
    }
    return topic->name ? topic : NULL;
}

int hm_topic_print(const struct hm_topic *topic)
{
    HM_LOCAL(hm_buf, text);
    bool found = hm_document_read(topic->file, &text);
    hm_markdown_print(hm_markdown_section(hm_buf_view(&text), topic->heading), terminal_width(),
                      isatty(STDOUT_FILENO));
    return found ? EXIT_OK : EXIT_FAILED;
}
