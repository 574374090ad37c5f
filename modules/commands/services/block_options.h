/* The options of `announce` that define a guarded block. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "modules/lib/definitions/block_settings.h"

enum { HM_KEY_FILES = 0x2e0, HM_KEY_SPA, HM_KEY_TO, HM_KEY_PHP, HM_KEY_HIDE };

#define HM_OPTION_FILES                                                                       \
    {"files", HM_KEY_FILES, "DIR", 0,                                                         \
     "Serve the files in DIR on PORT, with the nginx of this machine (root only). Only this " \
     "machine and the nginx nodes can use PORT. See `hivemind help static-files`"}
#define HM_OPTION_SPA                                                                       \
    {"spa", HM_KEY_SPA, 0, 0,                                                               \
     "With --files, answer requests for missing pages with /index.html, for a single-page " \
     "application"}
#define HM_OPTION_PHP                \
    {"php", HM_KEY_PHP, "SOCKET", 0, \
     "With --files, run the PHP scripts in DIR with the PHP-FPM pool at the Unix socket SOCKET"}
#define HM_OPTION_HIDE               \
    {"hide", HM_KEY_HIDE, "PATH", 0, \
     "With --files, treat the file or subdirectory PATH of DIR as missing; can be repeated"}
#define HM_OPTION_TO                                                                             \
    {"to", HM_KEY_TO, "TARGET", 0,                                                               \
     "Relay PORT to an HTTP application on a loopback address, such as 127.0.0.1:3000, or on a " \
     "Unix socket, "                                                                             \
     "such as unix:/run/app.sock, with the "                                                     \
     "nginx of this machine (root only). Only this machine and the nginx nodes can use PORT. "   \
     "Health checks test the application"}

struct hm_block_options {
    const char *hide[HM_BLOCK_HIDDEN_MAX]; /* the values of --hide */
    size_t hide_count;
    struct hm_block_definition definition;
    /* The strings of `definition`: a directory, a socket and the hidden paths. */
    char paths[HM_BLOCK_HIDDEN_MAX + 2][HM_BLOCK_PATH_BYTES_MAX + 1];
};

/* For the `option` function of `announce`. */
void hm_block_options_add_hidden(struct hm_block_options *options, const char *text,
                                 struct argp_state *state);
/* For the same function, if only PORT is missing. With --files or --to, exits with a usage error
 * that suggests a port. */
void hm_block_options_suggest_port(const struct hm_invocation *invocation,
                                   struct argp_state *state);
/* For its `check` function: sets the definition, and adds the block's tags to `announce`, whose
 * other fields must be set. Exits with a usage error if the options are invalid. */
void hm_block_options_read(const struct hm_invocation *invocation, struct argp_state *state,
                           struct hm_announce *announce, struct hm_block_options *options);
