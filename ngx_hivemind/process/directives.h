/* The directives of the hivemind { } block. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>

#pragma GCC visibility push(hidden)

/* Reads the block at the current position of `cf`. */
char *ngx_hivemind_block(ngx_conf_t *cf, ngx_command_t *command, void *conf);

#pragma GCC visibility pop
