/* Keeps sockets open while a node restarts, so that nothing that arrives meanwhile is lost: in this
 * process for its next node, and in systemd for the next process (FileDescriptorStoreMax= of the
 * unit). */
#pragma once

#include <stddef.h>

struct hm_socket_handover;

/* Creates the table, with the sockets that the service manager has kept for this process
 * ($LISTEN_FDS). NULL without a service manager ($NOTIFY_SOCKET); all functions accept NULL as a
 * table that keeps nothing. */
struct hm_socket_handover *hm_socket_handover_open(void);
/* Frees the table; the service manager keeps its copies. */
void hm_socket_handover_free(struct hm_socket_handover *handover);

/* Stores copies of the sockets under a name: ASCII without ':', at most HM_HANDOVER_NAME_MAX bytes.
 */
#define HM_HANDOVER_NAME_MAX 63
void hm_socket_handover_add(struct hm_socket_handover *handover, const char *name, const int *fds,
                            size_t count);
/* Duplicates the i-th socket under the name; -1: there is none. */
int hm_socket_handover_take(struct hm_socket_handover *handover, const char *name, size_t i);
/* Returns the name of the i-th socket in the table, or NULL past the end. */
const char *hm_socket_handover_name(const struct hm_socket_handover *handover, size_t i);
/* Closes the sockets under the name, here and in the service manager. Their address is free when
 * this returns, unless that takes longer than 0.6 s. */
void hm_socket_handover_drop(struct hm_socket_handover *handover, const char *name);

/* Call these before and after a node starts. hm_socket_handover_end closes the sockets that the
 * node has neither taken nor added in between. */
void hm_socket_handover_begin(struct hm_socket_handover *handover);
void hm_socket_handover_end(struct hm_socket_handover *handover);
