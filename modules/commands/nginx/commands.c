/* `hivemind https`: manages the certificates of virtual hosts. The nginx nodes validate, store
 * and list them (ngx_hivemind/https/certificate_records.c). */
#include "core/base/utf8.h"
#include "core/io/machine/program.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/command_line/module_commands.h"
#include "modules/commands/nginx/https_requests.h"
#include "modules/commands/nginx/private_ca_commands.h"
#include "modules/commands/nginx/secrets_backup.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/json.h>

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Exceeds the script's 30 s per CA, so that the script can finish and delete the key. */
#define ACCOUNT_MS 3600000u

/* Encrypts a secret with the public key of the nginx nodes, because control nodes may relay it. */
static int seal_secret(struct hm_cli *cli, struct hm_bytes text, struct hm_buf *out)
{
    struct hm_cli_reply public_key;
    int code = hm_https_send_request(cli, HM_NGINX_REQUEST_PUBLIC_KEY, NULL, 0, &public_key);
    if (code == EXIT_OK && public_key.size == crypto_box_PUBLICKEYBYTES) {
        (void)!crypto_box_seal(hm_buf_extend(out, text.size + crypto_box_SEALBYTES), text.data,
                               text.size, public_key.body);
    }
    return code;
}

static int add_certificate(struct hm_cli *cli, struct hm_bytes sealed)
{
    bool ends_redirect = hm_cli_option(cli, HM_HTTPS_KEY_NO_REDIRECT);
    enum hm_nginx_request request = HM_NGINX_REQUEST_ADD;
    if (hm_cli_option(cli, HM_HTTPS_KEY_REDIRECT)) {
        request = HM_NGINX_REQUEST_ADD_REDIRECTED;
    } else if (ends_redirect) {
        request = HM_NGINX_REQUEST_ADD_UNREDIRECTED;
    }
    struct hm_cli_reply reply;
    int code = hm_https_send_request(cli, request, sealed.data, sealed.size, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    hm_https_print_change(cli, &reply);
    struct hm_bytes redirect = {reply.body, reply.size};
    if (!ends_redirect && hm_text_is(redirect, HM_NGINX_REDIRECT_OFF)) {
        hm_cli_print(cli, "HTTP is not redirected to HTTPS. If all clients trust the certificate, "
                          "repeat this command with --redirect.");
    } else if (ends_redirect && hm_text_is(redirect, HM_NGINX_REDIRECT_ON)) {
        hm_cli_print(cli, "HTTP is still redirected to HTTPS, because automatic HTTPS is enabled "
                          "for these names.");
    }
    return EXIT_OK;
}

static int run_add(struct hm_cli *cli)
{
    int code = hm_https_check_redirect_options(cli);
    if (code != EXIT_OK) {
        return code;
    }
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, sealed);
    const char *file;
    for (size_t i = 0; (file = hm_cli_arg(cli, i)); i++) {
        if (!hm_text_read(file, &text)) {
            return hm_cli_error(cli, HM_IO, "cannot read %s: %s", file, strerror(errno));
        }
        hm_put_u8(&text, '\n');
    }
    code = seal_secret(cli, hm_buf_view(&text), &sealed);
    if (code == EXIT_OK) {
        code = add_certificate(cli, hm_buf_view(&sealed));
    }
    sodium_memzero(text.data, text.size);
    return code;
}

static int run_list(struct hm_cli *cli)
{
    static const char *const headings[] = {"SITE", "ISSUER", "UNTIL", "STATE", NULL};
    static const char *const keys[] = {"site", "issuer", "until", "state", NULL};
    hm_https_prefer_local_nginx(cli);
    return hm_cli_request_table(cli, HM_NGINX_REQUEST_CERTIFICATES, headings, keys);
}

static int run_remove_or_renew(struct hm_cli *cli)
{
    bool renews = strcmp(cli->invocation->command->name, "renew") == 0;
    const char *site;
    int code = EXIT_OK;
    for (size_t i = 0; code == EXIT_OK && (site = hm_cli_arg(cli, i)); i++) {
        code = hm_https_request_change(
            cli, renews ? HM_NGINX_REQUEST_RENEW : HM_NGINX_REQUEST_REMOVE, site, strlen(site));
    }
    return code;
}

static int run_export(struct hm_cli *cli)
{
    const char *site = hm_cli_arg(cli, 0);
    struct hm_cli_reply answer;
    int code = hm_https_send_request(cli, HM_NGINX_REQUEST_EXPORT, site, strlen(site), &answer);
    for (size_t i = 0; code == EXIT_OK && i < answer.size; i++) {
        char byte = ((const char *)answer.body)[i];
        if (byte) { /* uacme ends some keys with NUL bytes, which are invalid in PEM */
            putchar(byte);
        }
    }
    return code;
}

static const char deactivate_account_script[] = {
#embed "deactivate_account.sh" suffix(, 0)
};

/* Deactivates the ACME account at the CAs first, because anyone with its key could keep obtaining
 * certificates for validated names. The key is discarded afterwards, because deactivation needs
 * it. */
static int run_account(struct hm_cli *cli)
{
    const char *const command[] = {"sh", "-c", deactivate_account_script, NULL};
    struct hm_cli_reply old;
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_program_result, result);
    int code = hm_https_send_request(cli, HM_NGINX_REQUEST_EXPORT, "", 0, &old);
    if (code != EXIT_OK) {
        return code;
    }
    hm_buf_append(&text, old.body, old.size);
    setenv("ACCOUNT", hm_buf_text(&text), 1);
    if (hm_program_run(command, ACCOUNT_MS, &result) != HM_OK || result.exit_code != 0) {
        return hm_cli_error(cli, HM_UNREACHABLE,
                            "cannot rotate the ACME account: deactivation failed at %s",
                            hm_buf_text(&result.output));
    }
    code = hm_https_request_change(cli, HM_NGINX_REQUEST_REMOVE, "", 0);
    if (code != EXIT_OK && text.size) {
        hm_print_error(
            "the old ACME account was deactivated but not replaced. Certificate requests "
            "may fail until you repeat this command");
    }
    return code;
}

/* Returns the zone from the options, or "*.ZONE" for a wildcard. */
static const char *read_zone(const struct hm_cli *cli, char out[300])
{
    const char *zone = hm_cli_option(cli, 'z');
    const char *wildcard = hm_cli_option(cli, 'w');
    if (wildcard) {
        snprintf(out, 300, "*.%.253s", wildcard);
    } else {
        snprintf(out, 300, "%.253s", zone ? zone : "");
    }
    return out;
}

static int enable_acme(struct hm_cli *cli)
{
    char text[300];
    const char *zone = read_zone(cli, text);
    const char *url = hm_cli_option(cli, 'd'), *file = hm_cli_option(cli, 'e');
    HM_LOCAL(hm_buf, account);
    HM_LOCAL(hm_buf, order);
    HM_LOCAL(hm_buf, sealed);
    HM_LOCAL(hm_buf, plan);
    struct hm_cli_reply sites;
    url = url ? url : "https://acme-v02.api.letsencrypt.org/directory";
    if (!strstr(url, "://")) {
        return hm_cli_error(
            cli, HM_BAD_ARGUMENT,
            "--directory must be a URL such as https://ca.example/acme/directory, not '%s'", url);
    }
    if (file && !hm_text_read(file, &account)) {
        return hm_cli_error(cli, HM_IO,
                            "cannot read the --eab file, which must contain KEYID:KEY: %s",
                            strerror(errno));
    }
    struct hm_bytes rest = hm_buf_view(&account), line = {0};
    (void)hm_text_line(&rest, &line);
    int code = file ? seal_secret(cli, hm_text_word(&line), &sealed) : EXIT_OK;
    if (code != EXIT_OK) {
        return code;
    }
    hm_buf_printf(&order, "%s%s", url, file ? "#" : "");
    for (size_t i = 0; i < sealed.size; i++) {
        hm_buf_printf(&order, "%02x", sealed.data[i]);
    }
    hm_buf_printf(&order, " %s", zone);
    code = hm_https_send_request(cli, HM_NGINX_REQUEST_SITES, order.data, order.size, &sites);
    if (code != EXIT_OK) {
        return code;
    }
    HM_LOCAL(hm_buf, names); /* untrusted; one sanitized, indented name per line */
    for (rest = (struct hm_bytes){sites.body, sites.size}; hm_text_line(&rest, &line);) {
        struct hm_bytes name = hm_text_word(&line);
        if (name.size) {
            hm_buf_append_text(&names, "\n  ");
            size_t at = names.size;
            hm_buf_printf(&names, "%.*s", (int)(line.data + line.size - name.data), name.data);
            hm_utf8_make_plain(names.data + at, names.size - at);
        }
    }
    hm_buf_printf(
        &plan,
        "All virtual hosts%s%s will get certificates from %s. By continuing, you accept the terms "
        "of service of this CA. The host names may appear in public Certificate Transparency logs. "
        "An attacker who compromises a machine with nginx or role control can obtain the private "
        "keys. Current virtual hosts:%.*s%s",
        *zone ? " in zone "
              : " that are reachable from the internet (for internal names, use --zone)",
        zone, url, HM_TEXT(names), names.size ? "" : " none");
    return hm_cli_confirm(cli, hm_buf_text(&plan))
               ? hm_https_request_change(cli, HM_NGINX_REQUEST_SWITCH, order.data, order.size)
               : EXIT_FAILED;
}

static int run_on(struct hm_cli *cli)
{
    if (hm_cli_option(cli, HM_HTTPS_KEY_PRIVATE_CA)) {
        return hm_https_enable_private_ca(cli);
    }
    if (hm_cli_option(cli, HM_HTTPS_KEY_REDIRECT) || hm_cli_option(cli, HM_HTTPS_KEY_NO_REDIRECT)) {
        return hm_cli_usage_error(cli, "--redirect and --no-redirect require --private-ca. With an "
                                       "ACME CA, HTTP is always redirected");
    }
    return enable_acme(cli);
}

static int run_off(struct hm_cli *cli)
{
    char zone[300], text[310];
    snprintf(text, sizeof text, "off %s", read_zone(cli, zone));
    return hm_https_request_change(cli, HM_NGINX_REQUEST_SWITCH, text, strlen(text));
}

static const struct hm_cli_option on_options[] = {
    {"directory", 'd', "URL",
     "ACME directory URL of the certificate authority (default: Let's Encrypt)"},
    {"eab", 'e', "FILE",
     "File with the external account binding as KEYID:KEY, which CAs such as ZeroSSL require"},
    {"private-ca", HM_HTTPS_KEY_PRIVATE_CA, nullptr,
     "Issue the certificates of --zone with the cluster's own CA, whose root each device must "
     "trust"},
    {"redirect", HM_HTTPS_KEY_REDIRECT, nullptr, "With --private-ca, redirect HTTP to HTTPS"},
    {"no-redirect", HM_HTTPS_KEY_NO_REDIRECT, nullptr, "With --private-ca, end that redirect"},
    {"zone", 'z', "ZONE", "Apply only to the virtual hosts in ZONE, which can be an internal zone"},
    {"wildcard", 'w', "ZONE",
     "Use one wildcard certificate for *.ZONE, validated through the cluster's DNS servers"},
    {"yes", 'y', NULL, "Do not ask for confirmation"},
    {0},
};

static const struct hm_cli_option add_options[] = {
    {"redirect", HM_HTTPS_KEY_REDIRECT, nullptr,
     "Redirect HTTP to HTTPS for all names of the certificate. A later `add` keeps the redirect"},
    {"no-redirect", HM_HTTPS_KEY_NO_REDIRECT, nullptr, "End that redirect"},
    {0},
};

static const struct hm_cli_command all[] = {
    {"on", .help = "enable automatic certificate issuance and renewal",
     .example = "--directory https://ca.corp.internal/acme/directory --zone corp.internal",
     .options = on_options, .run = run_on},
    {"off", .help = "disable automatic certificate issuance and renewal", .options = on_options + 5,
     .run = run_off},
    {"add", "FILE..", "add or replace a certificate and its private key",
     "Install a certificate on all nginx instances, for each virtual host that it covers. The "
     "files must contain the certificate, any intermediate certificates and the private key in PEM "
     "format, in one file or in several. A later certificate for the same virtual host replaces "
     "this certificate without a reload.\vThe private key is encrypted for the nginx nodes. An "
     "attacker who compromises a machine and can act as an nginx instance can read it.",
     "fullchain.pem privkey.pem", .options = add_options, .run = run_add},
    {"list", .help = "list certificates and their expiry dates", .run = run_list},
    {"remove", "SITE..", "remove the certificates of virtual hosts", .example = "www.shop.example",
     .run = run_remove_or_renew},
    {"export", "SITE", "print a certificate and its private key (as root, where nginx runs)",
     .example = "mail.shop.example", .run = run_export},
    {"account rotate", .help = "deactivate the ACME account and create a new account",
     .run = run_account},
    {"renew", "SITE..", "renew certificates now; the old ones are served until then",
     .example = "www.shop.example", .run = run_remove_or_renew}};
static const struct hm_cli_command *const list[] = {&all[0],
                                                    &all[1],
                                                    &all[2],
                                                    &all[3],
                                                    &all[4],
                                                    &all[5],
                                                    &all[6],
                                                    &all[7],
                                                    &hm_https_root_command,
                                                    &hm_https_backup_command,
                                                    NULL};

const struct hm_commands hm_nginx_commands = {.abi = HM_ABI,
                                              .name = "https",
                                              .help = "manage TLS certificates for virtual hosts",
                                              .list = list};
