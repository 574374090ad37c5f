/* The names of the services that changed recently, so that the web UI can reload only those. The
 * node's thread adds names, and the HTTP thread reads them. */
#pragma once

#include "core/wire/message.h"

#include <hivemind/module.h>

#include <pthread.h>

/* Each change increments the version. Versions start at a random number, so that a version from
 * another node or from before a restart is not mistaken for a recent one. */
struct hm_http_service_changes {
    pthread_mutex_t lock;
    struct hm_name *names; /* a ring, indexed by version; NULL until the first version is read */
    uint64_t oldest;       /* the changes after this version are in the ring; <= version */
    uint64_t version;
};

void hm_http_service_changes_init(struct hm_http_service_changes *changes);
void hm_http_service_changes_fini(struct hm_http_service_changes *changes);

/* Records a change of the catalog. */
void hm_http_service_changes_note(struct hm_http_service_changes *changes,
                                  const struct hm_change_note *note);
/* Stores the current version in `version`, and the services that changed after `since` in `filter`,
 * without duplicates and allocated in `arena`. Returns false, with `filter` unchanged, if those
 * services are unknown or do not fit into a filter. */
HM_MUST_USE bool hm_http_service_changes_since(struct hm_http_service_changes *changes,
                                               uint64_t since, struct hm_arena *arena,
                                               struct hm_instances_page_query *filter,
                                               uint64_t *version);
