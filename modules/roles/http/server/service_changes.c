#include "modules/roles/http/server/service_changes.h"

#include "core/service/instance_pager.h"
#include "core/service/traffic_split.h"

#include <hivemind/system.h>

#include <sodium.h>
#include <strings.h>

#define CHANGES_MAX 4096u
/* The versions must stay below 2^53, up to which JavaScript's numbers are exact. */
#define FIRST_VERSION_SHIFT 20

void hm_http_service_changes_init(struct hm_http_service_changes *changes)
{
    uint64_t first = ((uint64_t)randombytes_random() + 1) << FIRST_VERSION_SHIFT;
    *changes = (struct hm_http_service_changes){.oldest = first, .version = first};
    pthread_mutex_init(&changes->lock, NULL);
}

void hm_http_service_changes_fini(struct hm_http_service_changes *changes)
{
    hm_free(changes->names);
    pthread_mutex_destroy(&changes->lock);
}

void hm_http_service_changes_note(struct hm_http_service_changes *changes,
                                  const struct hm_change_note *note)
{
    /* The owner of a virtual host affects the reasons of the services that wait for it. */
    bool affects_any = note->kind == HM_CHANGE_ALL || note->kind == HM_CHANGE_INVALIDATED ||
                       note->kind == HM_CHANGE_VHOST;
    struct hm_name service = note->name;
    bool is_split = note->kind == HM_CHANGE_RECORD && hm_name_is(&note->scope, HM_SCOPE_SPLITS) &&
                    hm_name_set(&service, (const char *)note->key.data, note->key.size);
    if (note->kind != HM_CHANGE_SERVICE && !is_split && !affects_any) {
        return;
    }
    HM_SCOPED_LOCK(&changes->lock);
    changes->version++;
    if (affects_any || !changes->names) {
        changes->oldest = changes->version;
    } else {
        changes->names[changes->version % CHANGES_MAX] = service;
        if (changes->version - changes->oldest > CHANGES_MAX) {
            changes->oldest++;
        }
    }
}

static int compare_labels(const void *a, const void *b)
{
    return strcasecmp(((const struct hm_label *)a)->name.text,
                      ((const struct hm_label *)b)->name.text);
}

/* Returns a copy of the names after `since`, which the caller frees, or NULL if they are unknown.
 */
static struct hm_label *copy_names(struct hm_http_service_changes *changes, uint64_t since,
                                   uint64_t *version)
{
    HM_SCOPED_LOCK(&changes->lock);
    if (!changes->names) {
        changes->names = hm_alloc(CHANGES_MAX, sizeof *changes->names);
    }
    *version = changes->version;
    if (since < changes->oldest || since > changes->version) {
        return NULL;
    }
    size_t count = (size_t)(changes->version - since);
    struct hm_label *labels = hm_alloc(count + 1, sizeof *labels);
    for (size_t i = 0; i < count; i++) {
        labels[i].name = changes->names[(since + 1 + i) % CHANGES_MAX];
    }
    return labels;
}

bool hm_http_service_changes_since(struct hm_http_service_changes *changes, uint64_t since,
                                   struct hm_arena *arena, struct hm_instances_page_query *filter,
                                   uint64_t *version)
{
    HM_AUTO_FREE struct hm_label *labels = copy_names(changes, since, version);
    if (!labels) {
        return false;
    }
    size_t count = (size_t)(*version - since);
    size_t unique_count = 0;
    HM_SORT(labels, count, compare_labels);
    HM_EACH(labels, count, label) {
        if (unique_count == 0 || compare_labels(&labels[unique_count - 1], label) != 0) {
            labels[unique_count++] = *label;
        }
    }
    if (unique_count > HM_LISTED_SERVICES_MAX) {
        return false;
    }
    filter->services = hm_arena_alloc(arena, unique_count, sizeof *labels);
    filter->services_count = (uint32_t)unique_count;
    memcpy(filter->services, labels, unique_count * sizeof *labels);
    return true;
}
