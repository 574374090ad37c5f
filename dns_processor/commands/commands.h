/* The commands of `hivemind dns`, each a struct in a file of its own. */
#pragma once

#include "core/include/hivemind/command.h"
#include "dns_processor/dnssec/key.h"
#include "dns_processor/wire/messages.h"
#include "dns_processor/wire/tsig.h"

#include <jansson.h>

/* Exit codes that do not follow from an answer. */
enum { EXIT_OK = 0, EXIT_FAILED = 1, EXIT_USAGE = 2 };

extern const struct hm_cli_command hm_dns_command_commit;
extern const struct hm_cli_command hm_dns_command_add;
extern const struct hm_cli_command hm_dns_command_set;
extern const struct hm_cli_command hm_dns_command_remove;
extern const struct hm_cli_command hm_dns_command_list;
extern const struct hm_cli_command hm_dns_command_export;
extern const struct hm_cli_command hm_dns_command_import;
extern const struct hm_cli_command hm_dns_command_query;
extern const struct hm_cli_command hm_dns_command_key_add;
extern const struct hm_cli_command hm_dns_command_key_remove;
extern const struct hm_cli_command hm_dns_command_key_list;
extern const struct hm_cli_command hm_dns_command_key_export;
extern const struct hm_cli_command hm_dns_command_ds;
extern const struct hm_cli_command hm_dns_command_roll;
extern const struct hm_cli_command hm_dns_command_serial;
extern const struct hm_cli_command hm_dns_command_transfer;
extern const struct hm_cli_command hm_dns_command_notify;

/* Prints the zone that was changed, how it is now, and the index of the event. */
void hm_dns_command_changed(struct hm_cli *cli, const char *zone, const char *how, uint64_t index);
/* Reads an argument as the name of a zone: in lower case, without the final dot; also into `name`,
 * unless that is NULL. False: it is no domain name; the error was printed, and the exit code is
 * EXIT_USAGE. */
bool hm_dns_command_zone(struct hm_cli *cli, size_t place, char out[HM_DOMAIN_MAX + 1],
                         struct hm_dns_name *name);
/* Asks a dns node for something to be done with the zone that the first argument names, which is in
 * `zone` then. Returns the exit code. */
int hm_dns_command_ask(struct hm_cli *cli, uint32_t number, struct hm_dns_forget_ask ask,
                       char zone[HM_DOMAIN_MAX + 1], struct hm_cli_answer *answer);
/* Asks a dns node for the records that people added to a zone, and calls `each` for every name, in
 * order. Returns the exit code. */
int hm_dns_command_names(struct hm_cli *cli, const char *zone,
                         void (*each)(void *context, const struct hm_dns_list_name *name),
                         void *context);
/* Warns that `count` records do not resolve behind a forwarder, because they leave the zone
 * (hm_dns_own_leaves_zone). Prints nothing if `count` is 0. */
void hm_dns_command_warn_of_forwarders(struct hm_cli *cli, const char *zone, size_t count);
/* Prints which added records are not answered at present, and why. Returns the exit code. */
int hm_dns_command_hidden(struct hm_cli *cli, const char *zone);
/* Reads the key of a signed zone from the files PATH.key and PATH.private, in the form of
 * hm_dnssec_key_read; the caller must wipe it. Returns its size; 0: the error was printed, and
 * `code` is the exit code. */
size_t hm_dns_command_signing_key(struct hm_cli *cli, const char *path,
                                  uint8_t out[HM_DNSSEC_SECRET_BYTES_MAX], int *code);
/* Gets a TSIG key with its secret, which the caller must wipe. Returns the exit code. */
int hm_dns_command_key(struct hm_cli *cli, const char *word, struct hm_dns_tsig_key *out);

/* Asks a dns node what it answers for a name, and why, as GET /dns/why does; the caller frees
 * `told`. Returns the exit code. */
int hm_dns_command_explain(struct hm_cli *cli, const char *name, const char *type, json_t **told);

/* Adds a value to the JSON output, and takes it over. */
void hm_dns_command_json(struct hm_cli *cli, const char *key, json_t *json);
