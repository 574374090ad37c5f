/* Prints a node's reply in the format that the user has chosen. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

/* Prints a reply as JSON or as a table, as --format says. */
void hm_print_reply(const struct hm_invocation *invocation, const struct hm_message *reply);
/* Calls hm_client_answer, and prints the reply. */
int hm_client_show(struct hm_invocation *invocation, const struct hm_message *request,
                   uint32_t wait_ms, enum hm_message_kind want);
