#include "modules/commands/nginx/private_ca_commands.h"

#include "core/plugin_host/command_line/module_commands.h"
#include "modules/commands/nginx/https_requests.h"

#include <hivemind/json.h>
#include <hivemind/system.h>

#include <string.h>
#include <strings.h>

enum { KEY_KEEP = 256, KEY_DELETE };

/* Sends a request whose response is JSON. On success, the caller owns `*out`. */
static int request_json(struct hm_cli *cli, enum hm_nginx_request number, struct hm_bytes body,
                        struct hm_cli_reply *reply, json_t **out)
{
    int code = hm_https_send_request(cli, number, body.data, body.size, reply);
    if (code != EXIT_OK) {
        return code;
    }
    *out = json_loadb((const char *)reply->body, reply->size, 0, nullptr);
    return *out ? EXIT_OK
                : hm_cli_error(cli, HM_BAD_BYTES,
                               "the nginx node sent an invalid response. Check its error log");
}

static int check_zone(const struct hm_cli *cli, const char *zone)
{
    if (zone && !hm_name_is_domain(hm_bytes_of_text(zone))) {
        return hm_cli_usage_error(cli, "--zone must be a domain name such as home.arpa, not '%s'",
                                  zone);
    }
    return EXIT_OK;
}

/* ---- https on --private-ca ---- */

static int check_on_options(const struct hm_cli *cli)
{
    if (hm_cli_option(cli, 'w')) {
        return hm_cli_usage_error(cli, "--private-ca excludes --wildcard. Use --zone; a wildcard "
                                       "site then gets a wildcard certificate");
    }
    if (hm_cli_option(cli, 'd') || hm_cli_option(cli, 'e')) {
        return hm_cli_usage_error(cli, "--private-ca excludes --directory and --eab, which select "
                                       "an ACME CA. Omit these options");
    }
    if (!hm_cli_option(cli, 'z')) {
        return hm_cli_usage_error(cli, "--private-ca requires a zone, such as --zone home.arpa");
    }
    int code = check_zone(cli, hm_cli_option(cli, 'z'));
    return code == EXIT_OK ? hm_https_check_redirect_options(cli) : code;
}

/* Appends the valid names of an untrusted list, each on an indented line. */
static void append_sites(const char *heading, const json_t *sites, struct hm_buf *out)
{
    if (json_array_size(sites)) {
        hm_buf_printf(out, "\n%s", heading);
    }
    for (size_t i = 0; i < json_array_size(sites); i++) {
        const char *site = json_string_value(json_array_get(sites, i));
        if (site && hm_name_is_vhost(hm_bytes_of_text(site))) {
            hm_buf_printf(out, "\n  %s", site);
        }
    }
}

static bool confirm_sites(struct hm_cli *cli, const char *zone, const json_t *preview)
{
    HM_LOCAL(hm_buf, plan);
    hm_buf_printf(&plan,
                  "All sites in zone %s will get certificates from the cluster's private CA. An "
                  "attacker who compromises a machine with nginx or role control can impersonate "
                  "any name in this zone to the devices that trust the root.",
                  zone);
    append_sites("Current sites:", json_object_get(preview, "sites"), &plan);
    append_sites("These sites have another CA's certificate, which is replaced at once. Devices "
                 "without the root will then refuse them:",
                 json_object_get(preview, "replaced"), &plan);
    return hm_cli_confirm(cli, hm_buf_text(&plan));
}

static void print_next_steps(struct hm_cli *cli, const json_t *root)
{
    const char *url = hm_json_text_at(root, "url");
    if (json_is_true(json_object_get(root, "exposed"))) {
        hm_cli_print(cli, "Warning: a revoked machine has the key of this CA. Before you install "
                          "the root, see `hivemind help private-ca`.");
    }
    if (json_integer_value(json_object_get(root, "begins")) > (json_int_t)(hm_wall_ms() / 1000)) {
        hm_cli_print(cli, "Warning: the root is not valid yet. Check the clock first, and then see "
                          "`hivemind help private-ca`.");
    }
    if (*url) {
        hm_cli_print(cli, "On each device, install %s", url);
    } else {
        hm_cli_print(cli, "On each device, install the output of `hivemind https root --zone %s`",
                     hm_json_text_at(root, "zone"));
    }
    hm_cli_print(cli, "and compare its SHA-256 fingerprint: %s",
                 hm_json_text_at(root, "fingerprint"));
    hm_cli_print(cli, json_is_true(json_object_get(root, "redirect"))
                          ? "HTTP is redirected to HTTPS. To end the redirect, repeat this command "
                            "with --no-redirect."
                          : "When all devices trust it, repeat this command with --redirect.");
}

int hm_https_enable_private_ca(struct hm_cli *cli)
{
    int code = check_on_options(cli);
    if (code != EXIT_OK) {
        return code;
    }
    const char *zone = hm_cli_option(cli, 'z');
    HM_LOCAL(hm_buf, body);
    hm_buf_append_text(&body, zone);
    if (hm_cli_option(cli, HM_HTTPS_KEY_REDIRECT)) {
        hm_buf_append_text(&body, " " HM_NGINX_REDIRECT_ON);
    } else if (hm_cli_option(cli, HM_HTTPS_KEY_NO_REDIRECT)) {
        hm_buf_append_text(&body, " " HM_NGINX_REDIRECT_OFF);
    }
    struct hm_cli_reply reply;
    json_auto_t *preview = nullptr;
    code =
        request_json(cli, HM_NGINX_REQUEST_PRIVATE_PREVIEW, hm_buf_view(&body), &reply, &preview);
    if (code != EXIT_OK) {
        return code;
    }
    if (!confirm_sites(cli, zone, preview)) {
        return EXIT_FAILED;
    }
    json_auto_t *root = nullptr;
    code = request_json(cli, HM_NGINX_REQUEST_PRIVATE_ON, hm_buf_view(&body), &reply, &root);
    if (code == EXIT_OK) {
        hm_https_print_change(cli, &reply);
        print_next_steps(cli, root);
        (void)hm_cli_json_value(cli, nullptr, reply.body, reply.size);
    }
    return code;
}

/* ---- https root ---- */

/* Sets `*out` to the item of `roots` that --zone selects, or to the only item. */
static int choose_root(const struct hm_cli *cli, const json_t *roots, const json_t **out)
{
    const char *zone = hm_cli_option(cli, 'z');
    HM_LOCAL(hm_buf, zones);
    for (size_t i = 0; i < json_array_size(roots); i++) {
        const json_t *root = json_array_get(roots, i);
        const char *own_zone = hm_json_text_at(root, "zone");
        if (!hm_name_is_domain(hm_bytes_of_text(own_zone))) {
            continue;
        }
        if (zone ? strcasecmp(zone, own_zone) == 0 : json_array_size(roots) == 1) {
            *out = root;
            return EXIT_OK;
        }
        hm_buf_printf(&zones, "%s%s", zones.size ? ", " : "", own_zone);
    }
    if (zones.size == 0) {
        return hm_cli_error(cli, HM_NOT_FOUND,
                            "the cluster has no private CA. To create the CA, run `hivemind https "
                            "on --zone ZONE --private-ca`");
    }
    if (zone) {
        return hm_cli_error(cli, HM_NOT_FOUND,
                            "zone %s has no private CA. These zones have one: %s", zone,
                            hm_buf_text(&zones));
    }
    return hm_cli_usage_error(cli, "the cluster has several roots. Specify --zone with one of: %s",
                              hm_buf_text(&zones));
}

static void print_root(struct hm_cli *cli, const json_t *root)
{
    HM_LOCAL(hm_buf, json);
    struct hm_bytes rest = hm_bytes_of_text(hm_json_text_at(root, "certificate"));
    for (struct hm_bytes line; hm_text_line(&rest, &line);) {
        hm_cli_print(cli, "%.*s", HM_TEXT(line));
    }
    hm_json_append(root, 0, &json);
    (void)hm_cli_json_value(cli, nullptr, json.data, json.size);
}

static int change_root(struct hm_cli *cli, enum hm_nginx_request number, const char *zone)
{
    struct hm_cli_reply reply;
    int code = hm_https_send_request(cli, number, zone, strlen(zone), &reply);
    if (code == EXIT_OK) {
        hm_https_print_change(cli, &reply);
        hm_cli_json_object(cli, nullptr);
        hm_cli_json_text(cli, "zone", zone, strlen(zone));
        hm_cli_json_number(cli, "index", reply.index);
        hm_cli_json_close(cli);
    }
    return code;
}

static int delete_root(struct hm_cli *cli, const char *zone)
{
    HM_LOCAL(hm_buf, plan);
    hm_buf_printf(&plan,
                  "This deletes the private CA of %s and all its certificates. The sites lose "
                  "HTTPS until you repeat `hivemind https on --zone %s --private-ca`. On each "
                  "device, you must then remove the old root, and install the new root.",
                  zone, zone);
    return hm_cli_confirm(cli, hm_buf_text(&plan))
               ? change_root(cli, HM_NGINX_REQUEST_DELETE_ROOT, zone)
               : EXIT_FAILED;
}

static int run_root(struct hm_cli *cli)
{
    if (hm_cli_option(cli, KEY_KEEP) && hm_cli_option(cli, KEY_DELETE)) {
        return hm_cli_usage_error(cli, "specify either --keep or --delete, not both");
    }
    struct hm_cli_reply reply;
    json_auto_t *roots = nullptr;
    const json_t *root = nullptr;
    int code = check_zone(cli, hm_cli_option(cli, 'z'));
    if (code == EXIT_OK) {
        code = request_json(cli, HM_NGINX_REQUEST_ROOTS, (struct hm_bytes){}, &reply, &roots);
    }
    if (code == EXIT_OK) {
        code = choose_root(cli, roots, &root);
    }
    if (code != EXIT_OK) {
        return code;
    }
    if (hm_cli_option(cli, KEY_DELETE)) {
        return delete_root(cli, hm_json_text_at(root, "zone"));
    }
    if (hm_cli_option(cli, KEY_KEEP)) {
        return change_root(cli, HM_NGINX_REQUEST_KEEP_ROOT, hm_json_text_at(root, "zone"));
    }
    print_root(cli, root);
    return EXIT_OK;
}

static const struct hm_cli_option root_options[] = {
    {"zone", 'z', "ZONE", "The zone of the private CA; required if there are several roots"},
    {"keep", KEY_KEEP, nullptr,
     "Keep the root after a revocation, because the revoked machine was not compromised"},
    {"delete", KEY_DELETE, nullptr, "Delete the private CA and its certificates"},
    {"yes", 'y', nullptr, "Do not ask for confirmation"},
    {},
};

const struct hm_cli_command hm_https_root_command = {
    .name = "root",
    .help = "print or delete the root certificate of a private CA",
    .doc = "Print the root certificate of a private CA in PEM format, which each device must "
           "trust. The certificate is not secret.\vSee `hivemind help private-ca`.",
    .example = "--zone home.arpa",
    .options = root_options,
    .run = run_root,
};
