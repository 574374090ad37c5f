/* Makes a machine match its configuration files, for `reload`, `announce` and `withdraw`. Root
 * reads the files itself, loads no plugin, and takes no directory or target from the node.
 *
 * Call the functions in the order of this header, so that no published port lacks its block. A
 * function that returns an exit code has printed the reason of a failure. */
#pragma once

#include "core/plugin_host/loading/settings_reader.h"
#include "modules/lib/client/block_hooks.h"

/* All zero: empty. */
struct hm_config_reload {
    char file[PATH_MAX];
    struct hm_client *node; /* nullptr: the node does not run */
    bool has_lock;
    int lock;
    struct hm_loader loader;
    struct hm_settings settings;
    struct hm_service_entries entries;
    struct hm_buf socket;
    struct hm_buf restart_keys; /* the changed keys that a reload cannot apply */
    struct hm_host_ports published;
    bool has_signaled_node;
    bool has_applied_services; /* the node's role host has taken the new configuration */
    struct hm_block_sync sync;
};

/* Takes the lock, as root. `file` is the absolute path of the configuration of `node`, which must
 * outlive `reload`. */
[[nodiscard]] int hm_config_reload_begin(struct hm_config_reload *reload, const char *file,
                                         struct hm_client *node);
/* Reads the files, and forgets the results of an earlier pass. Returns EXIT_USAGE if they are
 * invalid. */
[[nodiscard]] int hm_config_reload_read(struct hm_config_reload *reload);
/* Lets the node validate the files, with its plugins and its permissions. Changes nothing. */
[[nodiscard]] int hm_config_reload_consult_node(struct hm_config_reload *reload);
/* Writes the new and the changed blocks. Set `announced` or `withdrawn` of `reload->sync` first. */
void hm_config_reload_write_blocks(struct hm_config_reload *reload);
/* Returns when the node, if it runs, has read the files. */
[[nodiscard]] int hm_config_reload_signal_node(struct hm_config_reload *reload);
/* Waits until all nginx nodes have dropped the removed instances, then deletes or reassigns their
 * blocks. After a timeout, these blocks remain HM_BLOCK_WAITING. */
void hm_config_reload_release_blocks(struct hm_config_reload *reload);
/* Prints the failures and warnings of the outcomes. With `subject`, prints those of other services
 * as warnings. Returns EXIT_FAILED if an outcome, of `subject` if it is set, is incomplete. */
int hm_config_reload_report(const struct hm_config_reload *reload, const struct hm_name *subject);
/* Also releases the lock. */
void hm_config_reload_fini(struct hm_config_reload *reload);

/* Replaces the functions from hm_config_reload_read to hm_config_reload_write_blocks, for a
 * withdrawal that edits no file: selects only the blocks of `service` on `port`, or on all ports if
 * `port` is 0. Changes nothing, and may precede hm_config_reload_begin. */
void hm_config_reload_select_blocks(struct hm_config_reload *reload, struct hm_client *node,
                                    const struct hm_name *service, uint16_t port);

/* Waits until the node's current services are committed and served, or until the client's timeout.
 * Returns true if `reply`, which is valid until the next request, is a change report. */
[[nodiscard]] bool hm_await_publication(struct hm_client *node, struct hm_message *reply);
/* Returns the Unix time in milliseconds at which the node last read its files, or 0. */
[[nodiscard]] uint64_t hm_query_config_read_ms(struct hm_client *node);
/* Returns nullptr if the module nginx is not installed. */
[[nodiscard]] const struct hm_block_hooks *hm_find_block_hooks();
