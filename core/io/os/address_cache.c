#include "core/io/os/address_cache.h"

#include <hivemind/system.h>

#include <poll.h>

#define WAIT_MS    20u
#define AGE_MS_MAX 60000u /* limits the effect of a refresh that failed in part */

struct hm_address_cache {
    int watch_fd; /* -1: notifications are unavailable, so every update refreshes the cache */
    hm_ms expires_at;
    struct hm_link_list current;
    pthread_t thread;
    bool has_thread; /* the thread has not been joined, and owns `next` */
    struct hm_link_list next;
};

static void *fill_list(void *context)
{
    struct hm_link_list *list = context;
    list->count = hm_route_link_addrs(list->items);
    return NULL;
}

struct hm_address_cache *hm_address_cache_new(void)
{
    struct hm_address_cache *cache = hm_alloc(1, sizeof *cache);
    cache->watch_fd = hm_route_watch_interfaces();
    cache->expires_at = hm_now_ms() + AGE_MS_MAX;
    fill_list(&cache->current);
    return cache;
}

void hm_address_cache_free(struct hm_address_cache *cache)
{
    if (!cache) {
        return;
    }
    if (cache->has_thread) {
        (void)pthread_join(cache->thread, NULL);
    }
    hm_close(cache->watch_fd);
    hm_free(cache);
}

/* Applies the result of a finished refresh. Returns false while a refresh is running. */
static bool collect_refresh(struct hm_address_cache *cache)
{
    if (cache->has_thread && pthread_tryjoin_np(cache->thread, NULL) == 0) {
        cache->has_thread = false;
        cache->current = cache->next;
    }
    return !cache->has_thread;
}

static bool is_stale(const struct hm_address_cache *cache)
{
    struct pollfd watch = {.fd = cache->watch_fd, .events = POLLIN};
    bool may_have_changed = cache->watch_fd < 0 || poll(&watch, 1, 0) != 0;
    bool may_have_failed = cache->current.count == 0;
    return may_have_changed || may_have_failed || hm_now_ms() >= cache->expires_at;
}

void hm_address_cache_update(struct hm_address_cache *cache)
{
    if (!collect_refresh(cache) || !is_stale(cache)) {
        return;
    }
    hm_route_watch_read(cache->watch_fd);
    cache->expires_at = hm_now_ms() + AGE_MS_MAX;
    cache->has_thread = hm_thread_start(&cache->thread, NULL, fill_list, &cache->next) == 0;
    if (!cache->has_thread) {
        fill_list(&cache->current);
    }
    hm_ms deadline = hm_now_ms() + WAIT_MS;
    while (!collect_refresh(cache) && hm_now_ms() < deadline) {
        (void)poll(NULL, 0, 1);
    }
}

const struct hm_link_list *hm_address_cache_list(const struct hm_address_cache *cache)
{
    return &cache->current;
}
