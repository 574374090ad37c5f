/* The requests and options that the commands of `hivemind https` share. The functions return exit
 * codes, and print their errors. */
#pragma once

#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/command.h>

enum { HM_HTTPS_KEY_PRIVATE_CA = 256, HM_HTTPS_KEY_REDIRECT, HM_HTTPS_KEY_NO_REDIRECT };

/* Connects to the node in this machine's nginx, unless the user has selected a node. Without such a
 * node, the first request connects to the daemon, which forwards it. */
void hm_https_prefer_local_nginx(struct hm_cli *cli);
/* Like hm_cli_request, but prefers the local nginx node. */
int hm_https_send_request(struct hm_cli *cli, uint32_t number, const void *body, size_t size,
                          struct hm_cli_reply *reply);
/* Prints the result of a successful change. */
void hm_https_print_change(struct hm_cli *cli, const struct hm_cli_reply *reply);
/* Requests a change, and prints the result. */
int hm_https_request_change(struct hm_cli *cli, enum hm_nginx_request number, const void *body,
                            size_t size);
/* Refuses --redirect together with --no-redirect. */
int hm_https_check_redirect_options(const struct hm_cli *cli);
