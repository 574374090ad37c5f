/* `hivemind dns key`: manages TSIG keys through a DNS node (tsig_key_requests.c). Secrets are
 * read from files, because other users can see the arguments of a program. */
#include "modules/dns/tsig/key_commands.h"
#include "dns_processor/commands/commands.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/wire/tsig.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

/* Buffer for a secret file; larger than HM_DNS_TSIG_SECRET_MAX bytes in base64. */
#define FILE_BYTES_MAX   1024u
#define SECRET_BYTES_MIN 16u
#define SECRET_TEXT \
    sodium_base64_ENCODED_LEN(HM_DNS_TSIG_SECRET_MAX, sodium_base64_VARIANT_ORIGINAL)

enum { KEY_ALGORITHM = 'a', KEY_SECRET = 's', KEY_FOR = 'f', KEY_FORCE = 'r' };

/* Parses an argument as a key name: a domain name, written to `out` in lower case without the
 * trailing dot. Prints an error and returns false if the name is invalid. */
static bool read_name(struct hm_cli *cli, const char *word, char out[HM_DNS_NAME_TEXT_BYTES])
{
    struct hm_dns_name name;
    if (hm_dns_name_parse(word, &name) != HM_OK || name.size == 1) {
        (void)hm_cli_usage_error(cli, "invalid key name '%s': expected a domain name such as ns2",
                                 word);
        return false;
    }
    hm_dns_name_format(&name, out);
    return true;
}

static int query_node(struct hm_cli *cli, struct hm_dns_key_request *request,
                      struct hm_cli_reply *answer)
{
    HM_LOCAL(hm_buf, body);
    uint32_t timeout_ms = hm_cli_timeout_ms(cli);
    bool changes = request->action == HM_DNS_KEY_ADD || request->action == HM_DNS_KEY_REMOVE;
    request->timeout_ms = timeout_ms;
    hm_buf_reserve(&body,
                   FILE_BYTES_MAX + HM_DNS_NAME_TEXT_BYTES); /* avoid stray copies of the secret */
    hm_dns_key_request_write(request, &body);
    int code = hm_cli_request(cli, HM_DNS_REQUEST_KEY, body.data, body.size,
                              changes ? timeout_ms : 0, answer);
    sodium_memzero(body.data, body.size);
    return code;
}

static void print_change(struct hm_cli *cli, const char *name, const char *change, uint64_t index)
{
    hm_cli_print(cli, "key %s %s, committed (log index %llu)", name, change,
                 (unsigned long long)index);
    hm_dns_command_json(cli, NULL,
                        json_pack("{s:s, s:I}", "key", name, "index", (json_int_t)index));
}

/* ---- add ---- */

/* Reads a secret from a file, in base64; `path` may be "-". Returns its size; 0: the error was
 * printed. */
static size_t read_secret(struct hm_cli *cli, const char *path, uint8_t out[HM_DNS_TSIG_SECRET_MAX],
                          int *code)
{
    char text[FILE_BYTES_MAX];
    size_t size = 0;
    size_t got = 0;
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    if (file) {
        setvbuf(file, NULL, _IONBF, 0); /* avoid stray copies of the secret */
        got = fread(text, 1, sizeof text, file);
    }
    if (!file || ferror(file)) {
        *code = hm_cli_error(cli, HM_IO, "cannot read %s: %s", path, strerror(errno));
    } else if (got == sizeof text ||
               sodium_base642bin(out, HM_DNS_TSIG_SECRET_MAX, text, got, " \r\n\t", &size, NULL,
                                 sodium_base64_VARIANT_ORIGINAL) != 0 ||
               size < SECRET_BYTES_MIN) {
        *code = hm_cli_error(cli, HM_BAD_ARGUMENT,
                             "invalid secret in %s: the file must contain only a base64-encoded "
                             "secret of %u to %u bytes",
                             path, SECRET_BYTES_MIN, HM_DNS_TSIG_SECRET_MAX);
        size = 0;
    }
    if (file && file != stdin) {
        fclose(file);
    }
    sodium_memzero(text, sizeof text);
    return size;
}

static int run_add(struct hm_cli *cli)
{
    char name[HM_DNS_NAME_TEXT_BYTES];
    uint8_t secret[HM_DNS_TSIG_SECRET_MAX];
    struct hm_dns_key_request request = {.action = HM_DNS_KEY_ADD};
    struct hm_cli_reply answer;
    const char *algorithm = hm_cli_option(cli, KEY_ALGORITHM);
    const char *path = hm_cli_option(cli, KEY_SECRET);
    int code = EXIT_OK;
    if (!read_name(cli, hm_cli_arg(cli, 0), name)) {
        return EXIT_USAGE;
    }
    enum hm_dns_tsig_algorithm number = HM_DNS_TSIG_SHA256;
    if (algorithm && !hm_dns_tsig_algorithm_parse(algorithm, &number)) {
        return hm_cli_usage_error(
            cli, "invalid algorithm '%s': expected hmac-sha256, hmac-sha384 or hmac-sha512",
            algorithm);
    }
    request.name = hm_bytes_of_text(name);
    request.algorithm = (uint8_t)number;
    request.secret = (struct hm_bytes){secret, path ? read_secret(cli, path, secret, &code) : 0};
    if (code == EXIT_OK) {
        code = query_node(cli, &request, &answer);
    }
    sodium_memzero(secret, sizeof secret);
    if (code == EXIT_OK) {
        print_change(cli, name, "added", answer.index);
    }
    return code;
}

static const struct hm_cli_option add_options[] = {
    {"algorithm", KEY_ALGORITHM, "NAME",
     "Signature algorithm: hmac-sha256 (default), hmac-sha384 or hmac-sha512"},
    {"secret-file", KEY_SECRET, "FILE",
     "Read an existing base64-encoded secret from FILE (- for standard input). By default, a "
     "random secret is generated"},
    {0},
};

const struct hm_cli_command hm_dns_command_key_add = {
    .name = "key add",
    .arguments = "NAME",
    .help = "add a TSIG key",
    .doc = "Add a TSIG key. All DNS servers of the cluster can use the key to authenticate zone "
           "transfers, notifications and dynamic updates. The key must have the same name on both "
           "sides.\vExit status: 0 if the key was committed, 1 if the name is already in use, 5 if "
           "the control plane has no quorum.",
    .example = "ns2",
    .options = add_options,
    .run = run_add,
};

/* ---- remove ---- */

static int run_remove(struct hm_cli *cli)
{
    char name[HM_DNS_NAME_TEXT_BYTES];
    struct hm_dns_key_request request = {.action = HM_DNS_KEY_REMOVE};
    struct hm_cli_reply answer;
    if (!read_name(cli, hm_cli_arg(cli, 0), name)) {
        return EXIT_USAGE;
    }
    request.name = hm_bytes_of_text(name);
    request.force = hm_cli_option(cli, KEY_FORCE);
    int code = query_node(cli, &request, &answer);
    if (code == EXIT_OK) {
        print_change(cli, name, "removed", answer.index);
    }
    return code;
}

static const struct hm_cli_option remove_options[] = {
    {"force", KEY_FORCE, NULL, "Remove the key even if a zone's settings use it"},
    {0},
};

const struct hm_cli_command hm_dns_command_key_remove = {
    .name = "key remove",
    .arguments = "KEY",
    .help = "remove a TSIG key",
    .doc = "Remove a TSIG key. Messages signed with the key are refused from then on.\vExit "
           "status: 0 if the change was committed, 1 if a zone's `transfer` or `update` setting "
           "uses the key, 3 if the key does not exist, 5 if the control plane has no quorum.",
    .example = "ns2",
    .options = remove_options,
    .run = run_remove,
};

/* ---- list and export ---- */

/* Gets keys from the node; the items are in `arena`. */
static int request_keys(struct hm_cli *cli, struct hm_dns_key_request *request,
                        struct hm_arena *arena, struct hm_dns_key_items *out)
{
    struct hm_cli_reply answer;
    int code = query_node(cli, request, &answer);
    bool read = code == EXIT_OK &&
                hm_dns_key_items_read((struct hm_bytes){answer.body, answer.size}, arena, out);
    for (uint32_t i = 0; read && i < out->items_count; i++) {
        read = out->items[i].algorithm <= HM_DNS_TSIG_SHA512 &&
               out->items[i].secret.size <= HM_DNS_TSIG_SECRET_MAX;
    }
    if (code == EXIT_OK && !read) {
        code = hm_cli_error(cli, HM_BAD_BYTES,
                            "invalid response from the DNS node: expected a list of keys");
    }
    return code;
}

static int run_list(struct hm_cli *cli)
{
    static const char *const headings[] = {"KEY", "ALGORITHM", "COMMITTED", NULL};
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_key_items list;
    int code =
        request_keys(cli, &(struct hm_dns_key_request){.action = HM_DNS_KEY_LIST}, &arena, &list);
    hm_cli_table(cli, headings);
    hm_cli_json_array(cli, NULL);
    for (uint32_t i = 0; code == EXIT_OK && i < list.items_count; i++) {
        const struct hm_dns_key_item *item = &list.items[i];
        const char *algorithm =
            item->readable ? hm_dns_tsig_algorithm_text(item->algorithm) : "not readable";
        hm_cli_cell(cli, "%.*s", HM_TEXT(item->name));
        hm_cli_cell(cli, "%s", algorithm);
        hm_cli_cell(cli, "%llu", (unsigned long long)item->index);
        hm_dns_command_json(cli, NULL,
                            json_pack("{s:s%, s:s*, s:I}", "key", item->name.data, item->name.size,
                                      "algorithm", item->readable ? algorithm : NULL, "index",
                                      (json_int_t)item->index));
    }
    hm_cli_json_close(cli);
    return code;
}

const struct hm_cli_command hm_dns_command_key_list = {
    .name = "key list",
    .help = "list the TSIG keys",
    .doc = "List the TSIG keys. Keys are stored encrypted. A key is shown as not readable while no "
           "running DNS server can decrypt it.",
    .run = run_list,
};

/* Key syntax in the configuration files of other DNS servers. */
static const struct key_format {
    const char *server;
    const char *first; /* first line of a key definition; NULL: none */
    const char *name;
    const char *algorithm;
    const char *secret;
    const char *last; /* last line of a key definition; NULL: none */
} formats[] = {
    {"bind", NULL, "key \"%s\" {", "    algorithm %s;", "    secret \"%s\";", "};"},
    {"knot", "key:", "  - id: %s", "    algorithm: %s", "    secret: %s", NULL},
    {"nsd", "key:", "    name: \"%s\"", "    algorithm: %s", "    secret: \"%s\"", NULL},
};

static void print_key(struct hm_cli *cli, const struct key_format *format, const char *name,
                      const struct hm_dns_key_item *item)
{
    char secret[SECRET_TEXT];
    const char *algorithm = hm_dns_tsig_algorithm_text(item->algorithm);
    sodium_bin2base64(secret, sizeof secret, item->secret.data, item->secret.size,
                      sodium_base64_VARIANT_ORIGINAL);
    if (format->first) {
        hm_cli_print(cli, "%s", format->first);
    }
    hm_cli_print(cli, format->name, name);
    hm_cli_print(cli, format->algorithm, algorithm);
    hm_cli_print(cli, format->secret, secret);
    if (format->last) {
        hm_cli_print(cli, "%s", format->last);
    }
    hm_dns_command_json(
        cli, NULL,
        json_pack("{s:s, s:s, s:s}", "key", name, "algorithm", algorithm, "secret", secret));
    sodium_memzero(secret, sizeof secret);
}

/* Gets a key with its secret, which is in the memory of the answer. Returns the exit code. */
static int show_key(struct hm_cli *cli, const char *name, struct hm_arena *arena,
                    struct hm_dns_key_item **item)
{
    struct hm_dns_key_request request = {.action = HM_DNS_KEY_SHOW, .name = hm_bytes_of_text(name)};
    struct hm_dns_key_items list;
    int code = request_keys(cli, &request, arena, &list);
    *item = code == EXIT_OK ? list.items : NULL;
    if (code == EXIT_OK && list.items_count == 0) {
        code = hm_cli_error(cli, HM_NOT_FOUND,
                            "key %s not found. Run `hivemind dns key list` to list the keys", name);
    } else if (code == EXIT_OK && !(*item)->readable) {
        code = hm_cli_error(cli, HM_NOT_READY,
                            "cannot read key %s: no running DNS server can decrypt it. See "
                            "`hivemind help tsig-keys`",
                            name);
    }
    return code;
}

int hm_dns_command_key(struct hm_cli *cli, const char *word, struct hm_dns_tsig_key *out)
{
    char name[HM_DNS_NAME_TEXT_BYTES];
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_key_item *item;
    if (!read_name(cli, word, name)) {
        return EXIT_USAGE;
    }
    int code = show_key(cli, name, &arena, &item);
    if (code == EXIT_OK &&
        (hm_dns_name_parse(name, &out->name) != HM_OK || item->secret.size > sizeof out->secret)) {
        code =
            hm_cli_error(cli, HM_BAD_BYTES, "invalid response from the DNS node: expected a key");
    }
    if (code == EXIT_OK) {
        out->algorithm = item->algorithm;
        out->secret_size = item->secret.size;
        memcpy(out->secret, item->secret.data, item->secret.size);
    }
    return code;
}

static int run_export(struct hm_cli *cli)
{
    char name[HM_DNS_NAME_TEXT_BYTES];
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_key_item *item;
    const char *server = hm_cli_option(cli, KEY_FOR);
    const struct key_format *chosen =
        server ? HM_FIND(formats, HM_COUNT(formats), one, strcmp(server, one->server) == 0)
               : &formats[0];
    if (!chosen) {
        return hm_cli_usage_error(cli, "invalid server type '%s': expected bind, knot or nsd",
                                  server);
    }
    if (!read_name(cli, hm_cli_arg(cli, 0), name)) {
        return EXIT_USAGE;
    }
    int code = show_key(cli, name, &arena, &item);
    if (code == EXIT_OK) {
        print_key(cli, chosen, name, item);
    }
    return code;
}

static const struct hm_cli_option export_options[] = {
    {"server-type", KEY_FOR, "SERVER",
     "Output format: bind (default, also read by nsupdate and dig), knot or nsd"},
    {0},
};

const struct hm_cli_command hm_dns_command_key_export = {
    .name = "key export",
    .arguments = "KEY",
    .help = "print a TSIG key for use on another server",
    .doc = "Print a TSIG key, including its secret, in the configuration format of another DNS "
           "server. Run this command as root on a node with the dns role. Other nodes cannot "
           "decrypt keys.",
    .example = "ns2",
    .options = export_options,
    .run = run_export,
};
