/* The subcommands of `hivemind dns` and their shared helpers. */
#pragma once

#include "core/include/hivemind/command.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/wire/name.h"

#include <jansson.h>

/* Exit codes for results that the CLI determines locally. */
enum { EXIT_OK = 0, EXIT_FAILED = 1, EXIT_USAGE = 2 };

extern const struct hm_cli_command hm_dns_command_commit;
extern const struct hm_cli_command hm_dns_command_add;
extern const struct hm_cli_command hm_dns_command_set;
extern const struct hm_cli_command hm_dns_command_remove;
extern const struct hm_cli_command hm_dns_command_list;
extern const struct hm_cli_command hm_dns_command_query;
extern const struct hm_cli_command hm_dns_command_serial;

/* Prints the changed zone, a description of the change (`how`) and its log index. */
void hm_dns_command_changed(struct hm_cli *cli, const char *zone, const char *how, uint64_t index);
/* Parses the argument at index `argument_index` as a zone name. Writes it to `out` in lower case
 * without the trailing dot, and to `name` unless NULL. If the name is invalid, prints an error and
 * returns false; the caller should exit with EXIT_USAGE. */
bool hm_dns_command_zone(struct hm_cli *cli, size_t argument_index, char out[HM_DOMAIN_MAX + 1],
                         struct hm_dns_name *name);
/* Sends request `number` to a DNS node for the zone in the first argument, and stores the zone
 * name in `zone`. Returns the exit code. */
int hm_dns_command_request(struct hm_cli *cli, uint32_t number,
                           struct hm_dns_zone_operation request, char zone[HM_DOMAIN_MAX + 1],
                           struct hm_cli_reply *answer);
/* Makes a DNS node run the operation `number` now, for the zone in the first argument. Prints
 * `prefix` and the reply. Returns the exit code. */
int hm_dns_command_run_zone_operation(struct hm_cli *cli, uint32_t number, const char *prefix);
/* Splits the name of a listed item. Returns the name relative to the zone. `configured` is set if
 * commands cannot change the records; `role` receives the role that publishes them, or no bytes. */
struct hm_bytes hm_dns_command_item_name(const struct hm_dns_list_name *item, bool *configured,
                                         struct hm_bytes *role);
/* Fetches the static records of a zone from a DNS node, and calls `each` for every name in
 * sorted order. Returns the exit code. */
int hm_dns_command_names(struct hm_cli *cli, const char *zone,
                         void (*each)(void *context, const struct hm_dns_list_name *name),
                         void *context);
/* Warns that `count` records do not resolve behind a forwarder, because they leave the zone
 * (hm_dns_static_leaves_zone). Prints nothing if `count` is 0. */
void hm_dns_command_warn_of_forwarders(struct hm_cli *cli, const char *zone, size_t count);

/* Fetches a DNS node's answer for a name with an explanation, like GET /dns/why. The caller
 * frees `reported`. Returns the exit code. */
int hm_dns_command_explain(struct hm_cli *cli, const char *name, const char *type,
                           json_t **reported);

/* Adds a value to the JSON output, taking ownership of it. */
void hm_dns_command_json(struct hm_cli *cli, const char *key, json_t *json);
