#include "core/programs/lite/options.h"
#include "core/base/release.h"
#include "core/base/secrets.h"
#include "core/base/utf8.h"

#include <ctype.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define INTERVAL_MS_MAX  3600000.0
#define WEIGHT           100
#define PRIVATE_KEY_FILE "/var/lib/hivemind-lite/private.key"
#define KEY_FILE         "/etc/hivemind/cluster.key"

void lite_print(enum hm_priority priority, const char *format, ...)
{
    char text[1024];
    HM_LOCAL(hm_buf, line);
    HM_FORMAT(text, format);
    hm_buf_append_text(&line, "hivemind-lite: ");
    hm_hide_secrets(&line, text);
    /* Sanitize the line, because reasons come from other machines. */
    hm_utf8_make_plain(line.data, line.size);
    hm_put_u8(&line, '\n');
    hm_journald_log(priority, hm_buf_view(&line));
}

static const char help[] =
    "Usage: hivemind-lite --join A[,B..] --service NAME:PORT [OPTION...]\n"
    "Announce the services of a device or container to a Hivemind cluster, without running a "
    "node.\n"
    "\n"
    "  -j, --join=HOST[:PORT],.. addresses or names of cluster members; one must be reachable\n"
    "                           (default port: 9610)\n"
    "  -n, --name=NAME          name of this lite client, a DNS label (default: the host name)\n"
    "  -s, --service=NAME:PORT  service to announce; can be repeated\n"
    "  -H, --vhost=DOMAIN       virtual host of the preceding service; can be repeated\n"
    "  -a, --address=IP         address of the services (default: this client's source address);\n"
    "                           can be repeated\n"
    "  -i, --interval=S         seconds between keepalives (default: 5); the services are\n"
    "                           removed after three missed keepalives\n"
    "  -k, --key=FILE           cluster key file (default: " KEY_FILE ")\n"
    "  -p, --private-key=FILE   this client's own key; generated if the file does not exist\n"
    "                           (default: " PRIVATE_KEY_FILE ")\n"
    "      --once               exit if rejected (exit code 1) or if no member responds (4)\n"
    "      --retry              retry with exponential backoff (default)\n"
    "      --help, --version\n"
    "\n"
    "SIGTERM and SIGINT withdraw the services.\n"
    "Exit codes: 0 withdrawn, 1 failure, 2 usage, 4 unreachable.\n";

static bool print_error(int *code)
{
    *code = 2;
    fputs("Try `hivemind-lite --help`.\n", stderr);
    return false;
}

static bool read_joins(struct lite_options *options, char *text)
{
    for (char *one = text, *next; one; one = next) {
        next = strchr(one, ',');
        if (next) {
            *next++ = '\0';
        }
        if (options->join_count == LITE_JOIN_MAX) {
            lite_print_warning("--join accepts at most %d members", LITE_JOIN_MAX);
            return false;
        }
        if (!lite_join_name_read(&options->joins[options->join_count], one, HM_DAEMON_PORT)) {
            lite_print_warning(
                "--join: '%s' is not a valid address or host name. Use IP, NAME, IP:PORT or "
                "NAME:PORT",
                one);
            return false;
        }
        options->join_count++;
    }
    return true;
}

static bool read_service(struct lite_options *options, char *text)
{
    struct hm_service *service = &options->services[options->config.services_count];
    char *colon = strrchr(text, ':');
    char *end = NULL;
    unsigned long port = colon ? strtoul(colon + 1, &end, 10) : 0;
    size_t size = colon ? (size_t)(colon - text) : 0;
    if (options->config.services_count == LITE_SERVICES_MAX) {
        lite_print_warning(
            "--service %s: a lite client can announce at most %d services. For more, run "
            "`hivemind` with role host",
            text, LITE_SERVICES_MAX);
        return false;
    }
    bool is_port_numeric = colon && isdigit((unsigned char)colon[1]) && *end == '\0';
    bool is_port_valid = is_port_numeric && port >= 1 && port <= 65535;
    if (!is_port_valid || !hm_name_set(&service->name, text, size) ||
        !hm_name_is_service(&service->name)) {
        lite_print_warning(
            "--service: '%s' is not NAME:PORT. NAME can have at most %d letters, digits, "
            "inner hyphens and underscores; PORT is 1 to 65535",
            text, HM_NAME_MAX);
        return false;
    }
    service->port = (uint16_t)port;
    service->weight = WEIGHT;
    service->vhosts = options->vhosts[options->config.services_count++];
    return true;
}

static bool read_vhost(struct lite_options *options, char *text)
{
    size_t size = strlen(text);
    if (options->config.services_count == 0) {
        lite_print_warning("--vhost must follow the --service that it belongs to");
        return false;
    }
    struct hm_service *service = &options->services[options->config.services_count - 1];
    if (size > 0 && text[size - 1] == '.') {
        size--;
    }
    for (size_t i = 0; i < size; i++) {
        text[i] = (char)tolower((unsigned char)text[i]);
    }
    struct hm_bytes name = {(const uint8_t *)text, size};
    if (!hm_name_is_vhost(name) || service->vhosts_count == LITE_VHOSTS_MAX) {
        lite_print_warning(
            "--vhost: '%s' is not a valid domain name, or the service has more than %d "
            "virtual hosts",
            text, LITE_VHOSTS_MAX);
        return false;
    }
    service->vhosts[service->vhosts_count++].name = name;
    return true;
}

static bool read_address(struct lite_options *options, const char *text)
{
    struct hm_address *address = &options->addresses[options->config.addresses_count];
    if (options->config.addresses_count == LITE_ADDRESSES_MAX ||
        !hm_addr_parse(text, 0, &address->addr) || address->addr.port) {
        lite_print_warning(
            "--address: '%s' is not a valid IP address, or more than %d addresses were given", text,
            LITE_ADDRESSES_MAX);
        return false;
    }
    if (!hm_addr_is_unicast(&address->addr)) {
        lite_print_warning(
            "--address: %s is not a unicast address. Use an address of this device, or omit "
            "the option",
            text);
        return false;
    }
    options->config.addresses_count++;
    return true;
}

static bool read_name(struct lite_options *options, const char *text)
{
    if (!hm_name_set(&options->name, text, strlen(text)) || !hm_name_is_label(&options->name)) {
        lite_print_warning(
            "'%s' is not a valid name. Use --name with at most 63 letters, digits and inner "
            "hyphens",
            text);
        return false;
    }
    return true;
}

static bool read_interval(struct lite_options *options, const char *text)
{
    char *end;
    double ms = strtod(text, &end) * 1000.0;
    if (*text == '\0' || *end || !(ms >= LITE_INTERVAL_MS_MIN && ms <= INTERVAL_MS_MAX)) {
        lite_print_warning("--interval must be from 1 to 3600 seconds, not '%s'", text);
        return false;
    }
    options->interval_ms = (uint32_t)ms;
    return true;
}

static bool is_complete(struct lite_options *options)
{
    HM_LOCAL(hm_buf, bytes);
    char host[256] = "";
    if (options->join_count == 0 || options->config.services_count == 0) {
        lite_print_warning("%s is required",
                           options->join_count == 0 ? "--join HOST[:PORT]" : "--service NAME:PORT");
        return false;
    }
    if (options->name.size == 0) {
        gethostname(host, sizeof host - 1);
        host[strcspn(host, ".")] = '\0';
        if (!read_name(options, host)) {
            return false;
        }
    }
    hm_message_encode(
        &bytes, &(struct hm_message){.kind = HM_MSG_host_config, .host_config = options->config});
    size_t size = bytes.size;
    if (size > LITE_CONFIG_BYTES_MAX) {
        lite_print_warning(
            "the services and virtual hosts need %zu bytes, but the limit for a lite client "
            "is %u. Run `hivemind` with role host instead",
            size, LITE_CONFIG_BYTES_MAX);
        return false;
    }
    return true;
}

enum { OPTION_ONCE = 256, OPTION_RETRY, OPTION_HELP, OPTION_VERSION };

static const struct option table[] = {
    {"join", required_argument, NULL, 'j'},
    {"name", required_argument, NULL, 'n'},
    {"service", required_argument, NULL, 's'},
    {"vhost", required_argument, NULL, 'H'},
    {"address", required_argument, NULL, 'a'},
    {"interval", required_argument, NULL, 'i'},
    {"key", required_argument, NULL, 'k'},
    {"private-key", required_argument, NULL, 'p'},
    {"once", no_argument, NULL, OPTION_ONCE},
    {"retry", no_argument, NULL, OPTION_RETRY},
    {"help", no_argument, NULL, OPTION_HELP},
    {"version", no_argument, NULL, OPTION_VERSION},
    {0},
};

/* Parses one option. Returns false if the option is unknown or its value is invalid. */
static bool read_option(struct lite_options *options, int option)
{
    switch (option) {
    case 'j':
        return read_joins(options, optarg);
    case 'n':
        return read_name(options, optarg);
    case 's':
        return read_service(options, optarg);
    case 'H':
        return read_vhost(options, optarg);
    case 'a':
        return read_address(options, optarg);
    case 'i':
        return read_interval(options, optarg);
    case 'k':
        options->key = optarg;
        return true;
    case 'p':
        options->private_key = optarg;
        return true;
    case OPTION_ONCE:
    case OPTION_RETRY:
        options->once = option == OPTION_ONCE;
        return true;
    default:
        return false;
    }
}

bool lite_options_read(struct lite_options *options, int argc, char **argv, int *code)
{
    *options = (struct lite_options){
        .key = KEY_FILE, .private_key = PRIVATE_KEY_FILE, .interval_ms = LITE_INTERVAL_MS};
    options->config.services = options->services;
    options->config.addresses = options->addresses;
    for (int option; (option = getopt_long(argc, argv, "j:n:s:H:a:i:k:p:", table, NULL)) != -1;) {
        if (option == OPTION_HELP || option == OPTION_VERSION) {
            fputs(option == OPTION_HELP ? help : "hivemind-lite " HM_VERSION "\n", stdout);
            *code = 0;
            return false;
        }
        if (!read_option(options, option)) {
            return print_error(code);
        }
    }
    if (optind < argc) {
        lite_print_warning("unexpected argument '%s'; expected only options", argv[optind]);
        return print_error(code);
    }
    return is_complete(options) ? true : print_error(code);
}
