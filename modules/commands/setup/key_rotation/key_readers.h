/* The programs on this machine that read the cluster key: finds them, and makes them load new
 * keys. */
#pragma once

#include "core/wire/message.h"

#include <limits.h>

enum hm_key_reader_kind {
    HM_READER_DAEMON,
    HM_READER_NGINX,
    HM_READER_LITE,
    HM_READER_UNKNOWN, /* any program that reads a key file which the operator has named */
};

/* A text that does not apply is empty. */
struct hm_key_reader {
    enum hm_key_reader_kind kind;
    char name[128];               /* for messages, such as "node web-1" */
    char unit[128];               /* the running systemd unit; empty: the operator restarts it */
    char socket[PATH_MAX];        /* control socket; for nginx, empty means the default */
    char key_file[PATH_MAX];      /* absolute, without symbolic links */
    char data_dir[PATH_MAX];      /* only for a control node */
    char root_key_file[PATH_MAX]; /* `control.root_key`, absolute and without symbolic links */
};

static inline bool hm_key_reader_is_control(const struct hm_key_reader *reader)
{
    return *reader->data_dir != '\0';
}

/* In the order of their restart. A zeroed struct is an empty list. */
struct hm_key_readers {
    struct hm_key_reader *items;
    size_t count;
};

void hm_key_readers_fini(struct hm_key_readers *readers);

/* These functions append to `readers`. They return false, with a message in `error`, if a key file
 * is missing, or if a program could not restart because its configuration is invalid. */

/* Adds the daemon with this configuration file. */
HM_MUST_USE bool hm_key_readers_add_daemon(struct hm_key_readers *readers, const char *config_file,
                                           struct hm_buf *error);
/* Adds the unknown readers of a key file, unless the list already has a reader of that file. */
HM_MUST_USE bool hm_key_readers_add_file(struct hm_key_readers *readers, const char *key_file,
                                         struct hm_buf *error);
/* Adds the daemons that are configured in /etc/hivemind, nginx, and the units of lite clients. */
HM_MUST_USE bool hm_key_readers_discover(struct hm_key_readers *readers, struct hm_buf *error);

/* The state of a running node. */
struct hm_key_reader_status {
    bool responds;
    bool is_healthy;
    struct hm_id id;        /* of the node; zero: unknown */
    uint32_t key_id;        /* 0: unknown, because the node does not respond */
    uint32_t second_key_id; /* 0: the node has one key */
    char summary[512];      /* the first line of `hivemind status` */
};

/* Queries a daemon or nginx, for at most a few seconds. Other readers never respond. */
struct hm_key_reader_status hm_key_reader_query(const struct hm_key_reader *reader);
/* Sends a members_query to a daemon or nginx, and waits a few seconds for a node that is still
 * joining. `out` uses the memory of `arena`. Returns false if the node lists no member. */
HM_MUST_USE bool hm_key_reader_list_members(const struct hm_key_reader *reader,
                                            const struct hm_message *query, struct hm_arena *arena,
                                            struct hm_members_reply *out);
/* Lists all service instances through a daemon or nginx. `out` uses the memory of `arena`. Returns
 * false if the node provides no complete list. */
HM_MUST_USE bool hm_key_reader_list_instances(const struct hm_key_reader *reader,
                                              struct hm_arena *arena,
                                              struct hm_instances_reply *out);
/* Makes systemd restart or reload the reader's unit, and does not wait for a daemon. Returns false
 * with a message in `error` on failure. */
HM_MUST_USE bool hm_key_reader_restart(const struct hm_key_reader *reader, struct hm_buf *error);
