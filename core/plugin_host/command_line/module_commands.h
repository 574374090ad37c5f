/* State of a running command of a role; hivemind/command.h has the interface. */
#pragma once

#include "core/include/hivemind/command.h"
#include "core/plugin_host/command_line/cli.h"

#define HM_CLI_DEPTH_MAX 16 /* nesting of JSON values */

struct hm_cli {
    struct hm_invocation *invocation;
    const char *role;
    bool is_open;         /* invocation->client is connected */
    bool is_unknown;      /* the node runs a release that does not support the last request */
    struct hm_buf reason; /* reason text of the last reply, NUL-terminated */
    struct hm_text_table table;
    json_t *json[HM_CLI_DEPTH_MAX]; /* open objects and arrays, from the outermost on */
    size_t depth;
    json_t *json_root; /* the outermost JSON value; NULL: none yet */
};

/* Prints the JSON value or the table that the command has built. */
void hm_cli_flush_output(struct hm_cli *cli);
void hm_cli_free_output(struct hm_cli *cli);
/* Like hm_cli_request, but for any role, and a refusal is not an error: returns EXIT_OK if a reply
 * has arrived. `answer` is valid until the next request. */
int hm_cli_call_role(struct hm_cli *cli, const char *role, uint32_t number, struct hm_bytes body,
                     uint32_t wait_ms, struct hm_answer *answer);
