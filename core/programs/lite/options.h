/* The command line of hivemind-lite. */
#pragma once

#include "core/io/os/journald.h"
#include "core/programs/lite/lease.h"
#include "core/programs/lite/lookup.h"

#define LITE_JOIN_MAX      8
#define LITE_SERVICES_MAX  16
#define LITE_VHOSTS_MAX    32
#define LITE_ADDRESSES_MAX 4

struct lite_options {
    const char *key;         /* path of the key file */
    const char *private_key; /* path of the file with this client's own key */
    bool once;
    struct hm_name name;
    uint32_t interval_ms;
    struct lite_join_name joins[LITE_JOIN_MAX];
    size_t join_count;
    struct hm_service services[LITE_SERVICES_MAX];
    struct hm_domain vhosts[LITE_SERVICES_MAX][LITE_VHOSTS_MAX];
    struct hm_address addresses[LITE_ADDRESSES_MAX];
    struct hm_host_config config;
};

/* Parses the command line into `options`, which points into argv, and modifies argv. Returns
 * false if the program must exit with `*code`: 0 after --help or --version, 2 after an error. */
bool lite_options_read(struct lite_options *options, int argc, char **argv, int *code);

/* Prints "hivemind-lite: ..." to stderr, as one line. */
void lite_print(enum hm_priority priority, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* lite_print_warning prints a warning; lite_print_info prints an informational message. */
#define lite_print_warning(...) lite_print(HM_PRIORITY_WARNING, __VA_ARGS__)
#define lite_print_info(...)    lite_print(HM_PRIORITY_INFO, __VA_ARGS__)
