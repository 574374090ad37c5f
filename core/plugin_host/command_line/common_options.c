/* Options that every command which talks to a node takes, and reading their values. */
#include "core/conf/value.h"
#include "core/plugin_host/command_line/cli.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define TIMEOUT_MS      5000
#define DURATION_MS_MAX 1000000000u /* about 11 days; more than any option accepts */

enum { KEY_SOCKET = 0x100, KEY_FORMAT, KEY_TIMEOUT };

static const struct argp_option options[] = {
    {"socket", KEY_SOCKET, "PATH", 0,
     "The node's control socket (default: $HIVEMIND_SOCKET, else the only socket on this machine)",
     90},
    {"format", KEY_FORMAT, "table|json", 0, "Output format (default: table)", 90},
    {"timeout", KEY_TIMEOUT, "TIME", 0, "How long to wait for a response (default: 5s)", 90},
    {0},
};

uint64_t hm_option_number(struct argp_state *state, const char *text, const char *what,
                          uint64_t low, uint64_t high)
{
    char *end;
    errno = 0;
    unsigned long long value = strtoull(text, &end, 10);
    bool is_number = errno == 0 && end != text && *end == '\0' && *text != '-';
    if (!is_number || value < low || value > high) {
        argp_error(state, "%s must be a number from %llu to %llu, not '%s'", what,
                   (unsigned long long)low, (unsigned long long)high, text);
    }
    return value;
}

struct hm_name hm_option_name(struct argp_state *state, const char *text, const char *what)
{
    struct hm_name name = {0};
    if (!hm_name_set(&name, text, strlen(text)) || !hm_name_is_label(&name)) {
        argp_error(state,
                   "%s must consist of at most %d letters, digits and inner hyphens, not '%s'",
                   what, HM_NAME_MAX, text);
    }
    return name;
}

struct hm_name hm_option_service(struct argp_state *state, const char *text)
{
    struct hm_name name = {0};
    if (!hm_name_set(&name, text, strlen(text)) || !hm_conf_name_fits(HM_CONF_SERVICE, text)) {
        argp_error(state, "'%s' is not a valid service name: %s", text,
                   hm_conf_type_terms(HM_CONF_SERVICE)->example);
    }
    return name;
}

struct hm_bytes hm_option_domain(struct argp_state *state, char *text, const char *what)
{
    size_t size = strlen(text);
    if (size > 0 && text[size - 1] == '.') {
        size--;
    }
    if (size == 0 || size > HM_DOMAIN_MAX || strpbrk(text, ":/")) {
        argp_error(state, "%s must be a domain name such as www.corp.internal, not '%s'", what,
                   text);
    }
    for (size_t i = 0; i < size; i++) {
        text[i] = (char)tolower((unsigned char)text[i]);
    }
    return (struct hm_bytes){(const uint8_t *)text, size};
}

bool hm_read_duration(const char *text, uint32_t *ms)
{
    uint64_t all;
    if (!hm_duration_read(text, true, &all)) {
        return false;
    }
    *ms = (uint32_t)hm_min(all, DURATION_MS_MAX);
    return true;
}

uint32_t hm_option_duration(struct argp_state *state, const char *text, const char *what)
{
    uint32_t ms = 0;
    if (!hm_read_duration(text, &ms)) {
        argp_error(state, "%s must be a duration such as 500ms, 2s, 5m, 1h or 7d, not '%s'", what,
                   text);
    }
    return ms;
}

static error_t parse_option(int key, char *arg, struct argp_state *state)
{
    struct hm_options *out = state->input;
    switch (key) {
    case ARGP_KEY_INIT:
        out->timeout_ms = TIMEOUT_MS;
        return 0;
    case KEY_SOCKET:
        out->socket = arg;
        return 0;
    case KEY_FORMAT:
        if (strcmp(arg, "json") != 0 && strcmp(arg, "table") != 0) {
            argp_error(state, "--format must be table or json, not '%s'", arg);
        }
        out->json = strcmp(arg, "json") == 0;
        return 0;
    case KEY_TIMEOUT:
        out->timeout_ms = hm_option_duration(state, arg, "--timeout");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct argp hm_options_argp = {.options = options, .parser = parse_option};
