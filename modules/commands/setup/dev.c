/* `hivemind dev`: runs a node with the usual roles on loopback, to try things out, with its files
 * in a temporary directory. */
#include "core/conf/quoting.h"
#include "core/conf/value.h"
#include "core/io/machine/generated_file.h"
#include "core/io/os/socket.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/loading/module_loader.h"
#include "modules/commands/node/run.h"
#include "modules/commands/setup/dev_nginx.h"
#include "modules/commands/setup/keygen.h"
#include "modules/commands/setup/setup.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DIRECTORY_BYTES 200
#define REMOVE_OPEN_MAX 8
#define NODES_MAX       9u

struct dev {
    char directory[DIRECTORY_BYTES];
    bool own_socket; /* the socket is in `directory`, where commands do not look by default */
    struct hm_name name;
    const char *zone;
    struct hm_buf *roles; /* a list as in the configuration */
    bool has_dns;
    bool has_names;
    bool has_store;
    bool has_http;
    uint16_t port;
    uint16_t dns_port;
    uint16_t page_port;
    struct hm_dev_nginx nginx;
    uint32_t nodes; /* number of nodes, including this process */
    pid_t others[NODES_MAX];
};

enum { KEY_NAME = 0x300, KEY_ZONE, KEY_MODULES, KEY_ROLES, KEY_NODES };

static const struct argp_option options[] = {
    {"name", KEY_NAME, "NAME", 0, "Name of the node (default: dev)"},
    {"zone", KEY_ZONE, "DOMAIN", 0, "DNS zone (default: home.arpa)"},
    {"nodes", KEY_NODES, "NUMBER", 0, "Number of nodes, each in a separate process (default: 1)"},
    {"modules", KEY_MODULES, "DIRECTORY", 0, "Directory with custom modules"},
    {"roles", KEY_ROLES, "ROLES", 0, "Additional roles, such as the roles of custom modules"},
    {0},
};

static void check_dev(struct hm_invocation *invocation, struct argp_state *state)
{
    struct dev *dev = invocation->own;
    const char *name = hm_invocation_option(invocation, KEY_NAME);
    const char *zone = hm_invocation_option(invocation, KEY_ZONE);
    const char *modules = hm_invocation_option(invocation, KEY_MODULES);
    const char *nodes = hm_invocation_option(invocation, KEY_NODES);
    char path[PATH_MAX];
    dev->name = hm_option_name(state, name ? name : "dev", "the node name");
    dev->zone = zone ? zone : "home.arpa";
    if (!hm_conf_name_fits(HM_CONF_DOMAIN, dev->zone)) {
        argp_error(state, "--zone must be a domain name such as home.arpa, not '%s'", zone);
    }
    dev->nodes = nodes ? (uint32_t)hm_option_number(state, nodes, "--nodes", 1, NODES_MAX) : 1;
    if (modules && !realpath(modules, path)) {
        argp_error(state, "--modules %s: %s", modules, strerror(errno));
    }
    if (modules) {
        setenv("HIVEMIND_MODULES", path, 1);
    }
}

/* ---- the temporary directory ---- */

static bool make_directory(struct dev *dev)
{
    const char *directories[] = {getenv("XDG_RUNTIME_DIR"), "/dev/shm", "/tmp"};
    for (size_t i = 0; i < HM_COUNT(directories); i++) {
        if (directories[i] && directories[i][0] == '/' &&
            strlen(directories[i]) < DIRECTORY_BYTES - 32) {
            snprintf(dev->directory, sizeof dev->directory, "%s/hivemind-dev-XXXXXX",
                     directories[i]);
            if (mkdtemp(dev->directory)) {
                return true;
            }
        }
    }
    hm_print_error("cannot create a temporary directory in $XDG_RUNTIME_DIR, /dev/shm or /tmp: %s. "
                   "Set $XDG_RUNTIME_DIR to a writable directory",
                   strerror(errno));
    return false;
}

static int remove_one(const char *path, const struct stat *, int, struct FTW *)
{
    return remove(path);
}

/* ---- configuration ---- */

/* Finds a port that is free for UDP and TCP. Another process may take it before the node starts;
 * the node then reports which one. */
static bool free_port(uint16_t *out)
{
    const struct hm_addr any = {.family = 4, .ip = {127, 0, 0, 1}};
    struct hm_sockets sockets;
    struct hm_buf error = {0};
    bool found = hm_succeeded_or_report(hm_sockets_open(&any, &sockets, &error), &error);
    if (found) {
        *out = sockets.addr.port;
        hm_sockets_close(&sockets);
    }
    return found;
}

/* True if the default directory of control sockets is not writable: the user is not root, and
 * $XDG_RUNTIME_DIR is unset or belongs to another user, as after `su`. */
static bool needs_private_socket(const struct hm_name *name)
{
    HM_LOCAL(hm_buf, path);
    hm_control_path(name->text, &path);
    char *directory = hm_buf_text(&path);
    *strrchr(directory, '/') = '\0';
    bool usable = access(directory, W_OK | X_OK) == 0;
    if (!usable && errno == ENOENT) { /* the node creates the directory */
        *strrchr(directory, '/') = '\0';
        usable = access(directory, W_OK | X_OK) == 0;
    }
    return !usable;
}

/* Adds a role of Hivemind if its module is installed. */
static bool add_role(struct dev *dev, const char *role)
{
    HM_LOCAL(hm_buf, why);
    bool found = hm_loader_can_load(role, &why);
    if (found) {
        hm_buf_printf(dev->roles, ", %s", role);
    }
    return found;
}

static void put_path(const struct dev *dev, const char *key, const char *file, struct hm_buf *out)
{
    char path[DIRECTORY_BYTES + 32];
    snprintf(path, sizeof path, "%s/%s", dev->directory, file);
    hm_buf_printf(out, "%s: ", key);
    hm_conf_put_value(HM_CONF_YAML, path, out);
    hm_buf_append_text(out, "\n");
}

static bool write_file(const char *path, const struct hm_buf *text)
{
    const struct hm_file_owner owner = {geteuid(), getegid(), 0600};
    struct hm_buf error = {0};
    enum hm_status status = hm_file_write(path, hm_buf_view(text), &owner, false, &error);
    return hm_succeeded_or_report(status, &error);
}

static bool write_config(const struct dev *dev, const char *path)
{
    HM_LOCAL(hm_buf, text);
    put_path(dev, "key_file", "cluster.key", &text);
    put_path(dev, "data_dir", "data", &text);
    hm_buf_append_text(&text, "name: ");
    hm_conf_put_value(HM_CONF_YAML, dev->name.text, &text);
    hm_buf_printf(&text,
                  "\nroles: [%s]\nadvertise: 127.0.0.1:%u\nlog_level: warn\n"
                  "control:\n  bootstrap: true\n  ",
                  hm_buf_text(dev->roles), dev->port);
    put_path(dev, "root_key", "root.key", &text);
    if (dev->has_http) {
        hm_buf_printf(&text, "http: {listen: \"127.0.0.1:%u\"}\n", dev->page_port);
    }
    if (dev->own_socket) {
        put_path(dev, "socket", "dev.sock", &text);
    }
    if (dev->has_dns) {
        hm_buf_printf(&text,
                      "dns:\n  listen: [\"127.0.0.1:%u\"]\n  zones: [{name: ", dev->dns_port);
        hm_conf_put_value(HM_CONF_YAML, dev->zone, &text);
        hm_buf_append_text(&text, "}]\n");
    }
    return write_file(path, &text);
}

/* ---- further nodes ---- */

/* Starts node NUMBER, called NAME-NUMBER, which joins the first one. */
static bool start_node(struct dev *dev, unsigned number)
{
    char file[DIRECTORY_BYTES + 16];
    char name[24];
    uint16_t port;
    HM_LOCAL(hm_buf, text);
    snprintf(file, sizeof file, "%s/%u.yaml", dev->directory, number);
    put_path(dev, "key_file", "cluster.key", &text);
    snprintf(name, sizeof name, "%u", number);
    put_path(dev, "data_dir", name, &text);
    snprintf(name, sizeof name, "%u.sock", number);
    put_path(dev, "socket", name, &text);
    if (!free_port(&port)) {
        return false;
    }
    hm_buf_printf(&text,
                  "name: %s-%u\nroles: [control, host]\nadvertise: 127.0.0.1:%u\n"
                  "join: [\"127.0.0.1:%u\"]\nlog_level: error\ncontrol:\n  ",
                  dev->name.text, number, port, dev->port);
    put_path(dev, "root_key", "root.key", &text);
    dev->others[number - 1] =
        write_file(file, &text)
            ? hm_dev_start((char *[]){"/proc/self/exe", "run", "-c", file, NULL})
            : 0;
    return dev->others[number - 1] > 0;
}

/* ---- instructions for the user ---- */

static void print_kill_hint(const struct dev *dev)
{
    const char *self = program_invocation_name;
    printf("Each node is a separate process. Kill one to test failover; the cluster needs a "
           "majority:\n"
           "\n"
           "  %s members --all\n"
           "  %s announce web 8081 --socket %s/2.sock\n",
           self, self, dev->directory);
    for (uint32_t i = 1; i < dev->nodes; i++) {
        printf("  kill -9 %d    # %s-%u\n", (int)dev->others[i], dev->name.text, i + 1);
    }
    printf("\n");
}

static void on_ready(void *context)
{
    struct dev *dev = context;
    const char *self = program_invocation_name; /* the path by which this program was called */
    bool nginx = hm_dev_nginx_start(&dev->nginx);
    for (unsigned i = 2; i <= dev->nodes; i++) {
        if (!start_node(dev, i)) {
            dev->nodes = i - 1;
        }
    }
    printf("Node %s is running with the roles %s%s. Try these commands in another terminal:\n"
           "\n"
           "  python3 -m http.server 8080 &\n",
           dev->name.text, hm_buf_text(dev->roles), nginx ? ", and nginx" : "");
    if (dev->own_socket) {
        printf("  export HIVEMIND_SOCKET=%s/dev.sock\n", dev->directory);
    }
    if (getenv("HIVEMIND_MODULES")) {
        printf("  export HIVEMIND_MODULES=%s\n", getenv("HIVEMIND_MODULES"));
    }
    printf("  %s announce web 8080 --vhost www.%s\n", self, dev->zone);
    if (dev->has_dns) {
        printf("  dig +short @127.0.0.1 -p %u web.%s\n"
               "  dig +short @127.0.0.1 -p %u _web._tcp.%s SRV\n",
               dev->dns_port, dev->zone, dev->dns_port, dev->zone);
    }
    if (nginx) {
        printf("  curl -H 'Host: www.%s' http://127.0.0.1:%u/\n", dev->zone, dev->nginx.http_port);
    }
    printf("  %s services\n"
           "  %s events --follow\n",
           self, self);
    if (dev->has_names) {
        printf("  %s names register printer --owner me\n", self);
    }
    if (dev->has_store) {
        printf("  %s store create blog\n  %s store set blog user:ann name=Ann\n", self, self);
    }
    printf("  %s withdraw web\n\n", self);
    if (dev->nodes > 1) {
        print_kill_hint(dev);
    }
    if (dev->has_http) {
        char host[256] = "";
        gethostname(host, sizeof host - 1);
        printf("Web UI: http://127.0.0.1:%u/ (from another machine, first run `ssh -L "
               "%u:127.0.0.1:%u %s`)\n",
               dev->page_port, dev->page_port, dev->page_port, host);
    }
    printf("Press Ctrl-C to stop the cluster and remove its files.\n");
    fflush(stdout);
}

static int run_dev(struct hm_invocation *invocation)
{
    struct dev *dev = invocation->own;
    char file[DIRECTORY_BYTES + 16];
    int code = EXIT_FAILED;
    char *more = (char *)hm_invocation_option(invocation, KEY_ROLES);
    HM_LOCAL(hm_buf, roles);
    dev->roles = &roles;
    hm_buf_append_text(&roles, "control, host");
    for (const char *role; (role = strsep(&more, ",")) != NULL;) {
        hm_buf_append_text(&roles, ", ");
        hm_conf_put_value(HM_CONF_YAML, role, &roles);
    }
    dev->has_names = add_role(dev, "names");
    dev->has_store = add_role(dev, "store");
    dev->has_dns = add_role(dev, "dns");
    dev->has_http = add_role(dev, "http");
    if (!make_directory(dev)) {
        return EXIT_FAILED;
    }
    dev->own_socket = needs_private_socket(&dev->name) || access(HM_SETUP_FILE, F_OK) == 0;
    snprintf(file, sizeof file, "%s/dev.yaml", dev->directory);
    if (hm_keygen_write_cluster(dev->directory, false) && free_port(&dev->port) &&
        free_port(&dev->dns_port) && free_port(&dev->page_port) && write_config(dev, file)) {
        const struct hm_run_options run = {file, true, on_ready, dev};
        dev->nginx.directory = dev->directory;
        dev->nginx.name = &dev->name;
        dev->nginx.join_port = dev->port;
        if (hm_dev_nginx_find(&dev->nginx) &&
            !(free_port(&dev->nginx.port) && free_port(&dev->nginx.http_port))) {
            dev->nginx.program[0] = '\0';
        }
        code = hm_run(&run);
        hm_dev_stop(dev->nginx.pid);
        for (size_t i = 0; i < NODES_MAX; i++) {
            hm_dev_stop(dev->others[i]);
        }
    }
    nftw(dev->directory, remove_one, REMOVE_OPEN_MAX, FTW_DEPTH | FTW_PHYS);
    return code;
}

const struct hm_command hm_command_dev = {
    .name = "dev",
    .help = "run a temporary local cluster for testing",
    .doc = "Run a temporary node with the common roles, on free loopback ports and with a new "
           "cluster key. The command prints example commands to try.\vThe node's files are in a "
           "temporary directory, which is removed when you press Ctrl-C or close the terminal.",
    .is_local = true,
    .options = options,
    .context_bytes = sizeof(struct dev),
    .check = check_dev,
    .run = run_dev,
};
