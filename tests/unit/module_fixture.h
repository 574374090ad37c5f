/* Runs one module without a node: implements the functions of module.h, and records their calls. */
#pragma once

#include "core/base/memory.h"
#include "core/conf/node_settings.h"
#include "core/conf/parser.h"
#include "core/conf/tree.h"
#include "core/node/catalog/catalog.h"
#include "core/node/runtime/module_internal.h"
#include "core/private_api/host_calls.h"
#include "core/state/membership/feature_gate.h"

#include <poll.h>

#define FIXTURE_WATCHES_MAX 16

struct hm_module_watch {
    int fd; /* -1: a free slot */
    int events;
    void (*ready)(void *user, int events);
    void *user;
};

struct hm_module_ctx {
    const struct hm_module *module;
    void *state;
    hm_ms now;
    hm_ms wake_at;
    struct hm_view view;
    struct hm_node_config config;
    struct hm_id id;
    uint32_t feature;          /* committed level */
    bool is_owner_request;     /* requests come from root */
    bool has_unverified_roles; /* no control node confirms a requester's roles */
    const char *names;         /* the machine's name list; NULL: no list */
    struct hm_buf logs;        /* log events with their fields, one per line */
    struct hm_buf details;     /* key=value, a line each */
    struct hm_buf published;   /* encoded */
    hm_rejection_handler *on_rejections;
    uint64_t seq;         /* sequence number of the published config */
    struct hm_buf answer; /* the last answer, printed; "report SEQ ADDR" for a report of a change */
    struct hm_buf saved_file;
    struct hm_buf passed;    /* content of the file with this name */
    struct hm_buf temporary; /* content of the file with this name */
    struct hm_buf ports;     /* content of the file with this name */
    struct hm_buf boot_file; /* content of the file "boot" */
    uint64_t boot;
    uint64_t boot_before;
    struct hm_buf drained;      /* content of the file with this name */
    struct hm_buf named_drains; /* content of the file drained-by-name */
    uint64_t joined;
    bool has_io;
    struct hm_module_io io;
    struct hm_module_watch watches[FIXTURE_WATCHES_MAX];
    struct hm_arena arena;
    struct hm_conf *conf;
};

/* The IPv4 port that the fixture reports as listening; 0: none. */
extern uint16_t fixture_open_port;
/* While this flag is set, the port scans of the host role do not finish. */
extern bool fixture_port_scan_hangs;

/* Initializes the context. Call the module's init and start afterwards. */
void fixture_init(struct hm_module_ctx *ctx, const struct hm_module *module, bool with_io);
void fixture_fini(struct hm_module_ctx *ctx);
/* Parses YAML as a complete configuration with this module. Fails the test if the YAML is
 * invalid. */
const struct hm_conf_node *fixture_conf(struct hm_module_ctx *ctx, const char *yaml);
/* Calls init and start with this YAML. On failure, `error` has the message. */
enum hm_status fixture_start(struct hm_module_ctx *ctx, const char *yaml, struct hm_buf *error);
/* Advances the time, and calls the module's tick when it is due. */
void fixture_advance(struct hm_module_ctx *ctx, hm_ms now);
/* Waits until a watched descriptor is ready (or `also`, if it is not negative) and calls back;
 * fails the test after 10 s. */
void fixture_poll(struct hm_module_ctx *ctx, int also);
/* A request over the control socket (`from` none) or from a peer. */
enum hm_status fixture_request(struct hm_module_ctx *ctx, const struct hm_id *from,
                               const struct hm_message *message);
/* Returns the buffer's content as a string. */
const char *fixture_text(struct hm_buf *buf);
