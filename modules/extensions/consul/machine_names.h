/* The names of this machine in the cluster's DNS zones. The node's thread tracks the zones, and the
 * HTTP thread looks names up. */
#pragma once

#include <hivemind/module.h>

#include <jansson.h>
#include <pthread.h>

struct hm_machine_names {
    pthread_mutex_t lock;
    struct hm_name node; /* constant while the HTTP thread runs */
    json_t *zones;       /* guarded by `lock`; the keys are the zone names, in lower case */
};

void hm_machine_names_init(struct hm_machine_names *names);
void hm_machine_names_fini(struct hm_machine_names *names);

/* Updates the zones after a change of the replicated state. Runs in the node's thread. */
void hm_machine_names_update(struct hm_machine_names *names, const struct hm_module_ctx *ctx,
                             const struct hm_change_note *note);

/* Returns true if `name` is the node's name, or a name that a zone of the cluster gives to this
 * node, such as NODE.host.ZONE. Case and a trailing dot are ignored. Sends no DNS query. */
bool hm_machine_names_contain(struct hm_machine_names *names, const char *name);

/* Returns true if /etc/hosts maps `name` to an address of this machine, and sets `out` to the first
 * such address. Case and a trailing dot are ignored. Reads the file, so call it only in the HTTP
 * thread. The resolver is not used, because a DNS query could block that thread for seconds. */
bool hm_machine_names_find_alias(const char *name, struct hm_addr *out);
