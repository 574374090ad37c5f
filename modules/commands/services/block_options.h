/* The side of the guarded blocks (block_hooks.h) that needs no nginx: the options of `announce`,
 * their tags, and the calls of the hooks. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "modules/lib/client/block_hooks.h"

#include <limits.h>

enum { HM_KEY_FILES = 0x2e0, HM_KEY_SPA, HM_KEY_TO };

#define HM_OPTION_FILES                                                                       \
    {"files", HM_KEY_FILES, "DIR", 0,                                                         \
     "Serve the files in DIR on PORT, with the nginx of this machine (root only). Only this " \
     "machine and the nginx nodes can use PORT. See `hivemind help static-files`"}
#define HM_OPTION_SPA                                                                       \
    {"spa", HM_KEY_SPA, 0, 0,                                                               \
     "With --files, answer requests for missing pages with /index.html, for a single-page " \
     "application"}
#define HM_OPTION_TO                                                                              \
    {"to", HM_KEY_TO, "IP:PORT", 0,                                                               \
     "Relay PORT to an HTTP application on a loopback address, such as 127.0.0.1:3000, with the " \
     "nginx of this machine (root only). Only this machine and the nginx nodes can use PORT. "    \
     "Health checks test the application"}

struct hm_block_options {
    struct hm_block_request request;
    char directory[PATH_MAX]; /* the memory of `request.directory` */
};

/* For the `check` function of `announce`: fills `out`, and adds the block's tags to `announce`,
 * whose service and port must be set. Exits with a usage error if the options are invalid. */
void hm_block_options_read(const struct hm_invocation *invocation, struct argp_state *state,
                           struct hm_announce *announce, struct hm_block_options *out);

/* Prepares the port for an announcement, and writes its block unless the kind is HM_BLOCK_NONE.
 * Returns false after printing an error. Otherwise the caller must pass `*change`, which may be
 * nullptr, to hm_block_end_change. */
[[nodiscard]] bool hm_block_begin_change(struct hm_client *client,
                                         const struct hm_block_request *request,
                                         struct hm_block_change **change);
/* Undoes the change unless `is_kept`, and frees it. */
void hm_block_end_change(struct hm_block_change *change, bool is_kept);

/* Returns true if the service has a block on `port`, or on any port if `port` is 0. */
[[nodiscard]] bool hm_service_has_blocks(const struct hm_client *node,
                                         const struct hm_name *service, uint16_t port);
/* Deletes the blocks that hm_service_has_blocks has found. Returns the exit code. */
[[nodiscard]] int hm_service_delete_blocks(const struct hm_client *node,
                                           const struct hm_name *service, uint16_t port);
/* Calls the hook `list_overlaps`. */
[[nodiscard]] bool hm_block_list_overlaps(const struct hm_client *node, uint16_t port,
                                          struct hm_buf *out);
