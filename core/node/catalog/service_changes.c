#include "core/node/catalog/service_changes.h"

#include "core/base/search.h"

/* The services of a config, sorted by name. Services with the same name retain their order in
 * the config. */
struct sorted_services {
    const struct hm_service **items;
    size_t count;
};

struct vhosts {
    struct hm_bytes *items;
    size_t count;
};

static int compare_names(const struct hm_name *a, const struct hm_name *b)
{
    return hm_bytes_compare(hm_name_bytes(a), hm_name_bytes(b));
}

static int compare_services(const void *a, const void *b)
{
    const struct hm_service *left = *(const struct hm_service *const *)a;
    const struct hm_service *right = *(const struct hm_service *const *)b;
    int order = compare_names(&left->name, &right->name);
    /* Both pointers are into the same array, so comparing them makes the sort stable. */
    return order ? order : (left > right) - (left < right);
}

static struct sorted_services sort_services(const struct hm_host_config *config)
{
    struct sorted_services sorted = {.count = config ? config->services_count : 0};
    sorted.items = hm_alloc(sorted.count + 1, sizeof *sorted.items);
    for (size_t i = 0; i < sorted.count; i++) {
        sorted.items[i] = &config->services[i];
    }
    HM_SORT(sorted.items, sorted.count, compare_services);
    return sorted;
}

/* Evaluates to true if `equal` returns true for the `field` of all items of a list in `a` and `b`.
 */
#define SAME_LIST(a, b, list, field, equal)       \
    ((a)->list##_count == (b)->list##_count &&    \
     !HM_FIND((a)->list, (a)->list##_count, item, \
              !equal(&item->field, &(b)->list[item - (a)->list].field)))

static bool same_text(const struct hm_bytes *a, const struct hm_bytes *b)
{
    return hm_bytes_equal(*a, *b);
}

/* Returns true if two services of the same name are equal. */
static bool same_service(const struct hm_service *a, const struct hm_service *b)
{
    bool same_state =
        a->checked == b->checked && a->health == b->health && a->draining == b->draining;
    return same_state && a->port == b->port && a->weight == b->weight &&
           SAME_LIST(a, b, tags, name, hm_name_equal) && SAME_LIST(a, b, vhosts, name, same_text);
}

/* Returns true if the two configs are equal except for their services. */
static bool same_host(const struct hm_host_config *a, const struct hm_host_config *b)
{
    return SAME_LIST(a, b, addresses, addr, hm_addr_equal) &&
           SAME_LIST(a, b, tags, name, hm_name_equal);
}

/* Returns the number of consecutive services with the same name, starting at `at`. */
static size_t run_length(const struct sorted_services *sorted, size_t at)
{
    size_t end = at;
    while (end < sorted->count &&
           hm_name_equal(&sorted->items[end]->name, &sorted->items[at]->name)) {
        end++;
    }
    return end - at;
}

static void collect_vhosts(struct vhosts *vhosts, const struct sorted_services *services,
                           size_t first, size_t count)
{
    for (size_t i = first; i < first + count; i++) {
        for (uint32_t j = 0; j < services->items[i]->vhosts_count; j++) {
            HM_APPEND(vhosts->items, vhosts->count) = services->items[i]->vhosts[j].name;
        }
    }
}

static void report_vhosts(struct vhosts *vhosts, hm_change_function *changed, void *context)
{
    size_t count = hm_bytes_sort_unique(vhosts->items, vhosts->count);
    HM_EACH(vhosts->items, count, vhost) {
        changed(context, &(struct hm_change_note){.kind = HM_CHANGE_VHOST, .key = *vhost});
    }
    hm_free(vhosts->items);
}

static void report_services(const struct sorted_services *before,
                            const struct sorted_services *after, bool all, struct hm_bytes host,
                            hm_change_function *changed, void *context)
{
    struct vhosts vhosts = {0};
    size_t b = 0;
    size_t a = 0;
    while (b < before->count || a < after->count) {
        int order;
        if (b == before->count) {
            order = 1;
        } else if (a == after->count) {
            order = -1;
        } else {
            order = compare_names(&before->items[b]->name, &after->items[a]->name);
        }
        size_t gone = order <= 0 ? run_length(before, b) : 0;
        size_t come = order >= 0 ? run_length(after, a) : 0;
        bool same = !all && gone == come;
        for (size_t i = 0; same && i < gone; i++) {
            same = same_service(before->items[b + i], after->items[a + i]);
        }
        if (!same) {
            const struct hm_service *one = gone ? before->items[b] : after->items[a];
            changed(context, &(struct hm_change_note){
                                 .kind = HM_CHANGE_SERVICE, .name = one->name, .key = host});
            collect_vhosts(&vhosts, before, b, gone);
            collect_vhosts(&vhosts, after, a, come);
        }
        b += gone;
        a += come;
    }
    report_vhosts(&vhosts, changed, context);
}

static void report_host(const struct hm_name *name, hm_change_function *changed, void *context)
{
    changed(context, &(struct hm_change_note){.kind = HM_CHANGE_HOST, .name = *name});
}

void hm_config_changes_report(const struct hm_catalog_host *before,
                              const struct hm_catalog_host *after, bool all,
                              hm_change_function *changed, void *context)
{
    bool renamed = !hm_name_equal(&before->name, &after->name);
    bool moved = renamed || !hm_addr_equal(&before->addr, &after->addr) || !before->config ||
                 !after->config || !same_host(before->config, after->config);
    struct sorted_services sorted_before = sort_services(before->config);
    struct sorted_services sorted_after = sort_services(after->config);
    const struct hm_bytes host = renamed ? (struct hm_bytes){} : hm_name_bytes(&after->name);
    report_services(&sorted_before, &sorted_after, all || moved, host, changed, context);
    hm_free(sorted_before.items);
    hm_free(sorted_after.items);
    if (before->config) {
        report_host(&before->name, changed, context);
    }
    if (after->config && (!before->config || renamed)) {
        report_host(&after->name, changed, context);
    }
}

void hm_config_changes_report_services(const struct hm_catalog_host *host,
                                       hm_change_function *changed, void *context)
{
    struct sorted_services none = {0};
    struct sorted_services sorted = sort_services(host->config);
    report_services(&none, &sorted, true, hm_name_bytes(&host->name), changed, context);
    hm_free(sorted.items);
}
