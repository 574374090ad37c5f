/* Runs a node until it stops, for `hivemind run` and `hivemind dev`. */
#pragma once

#include <stdbool.h>

struct hm_run_options {
    const char *file;
    bool temporary;               /* no reload: SIGHUP ends the node */
    void (*ready)(void *context); /* called when the node is ready; may be NULL */
    void *context;
};

/* Blocks until the node has stopped. Returns the exit code. */
int hm_run(const struct hm_run_options *options);
