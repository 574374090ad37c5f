#include "core/io/os/thread_queue.h"

#include "core/base/memory.h"

#include <hivemind/system.h>

struct post {
    struct hm_module_ctx *ctx;
    void (*run)(struct hm_module_ctx *ctx, void *argument);
    void *argument;
};

struct hm_thread_queue {
    uv_async_t async;
    void (*before)(void *context);
    void *context;
    pthread_mutex_t lock; /* protects the fields below */
    struct post *items;   /* in the order of posting */
    size_t count;
};

/* Takes all posts. Posts that are added meanwhile run in the next turn. */
static struct post *run_posts(struct hm_thread_queue *posts, size_t *count)
{
    HM_SCOPED_LOCK(&posts->lock);
    struct post *items = posts->items;
    *count = posts->count;
    posts->items = NULL;
    posts->count = 0;
    return items;
}

static void on_async(uv_async_t *async)
{
    struct hm_thread_queue *posts = async->data;
    size_t count;
    HM_AUTO_FREE struct post *items = run_posts(posts, &count);
    posts->before(posts->context);
    for (size_t i = 0; i < count; i++) {
        items[i].run(items[i].ctx, items[i].argument);
    }
}

struct hm_thread_queue *hm_thread_queue_new(uv_loop_t *loop, void (*before)(void *context),
                                            void *context)
{
    struct hm_thread_queue *posts = hm_alloc(1, sizeof *posts);
    posts->before = before;
    posts->context = context;
    pthread_mutex_init(&posts->lock, NULL);
    uv_async_init(loop, &posts->async, on_async);
    posts->async.data = posts;
    return posts;
}

void hm_thread_queue_add(struct hm_thread_queue *posts, struct hm_module_ctx *ctx,
                         void (*run)(struct hm_module_ctx *ctx, void *argument), void *argument)
{
    pthread_mutex_lock(&posts->lock);
    HM_APPEND(posts->items, posts->count) = (struct post){ctx, run, argument};
    pthread_mutex_unlock(&posts->lock);
    uv_async_send(&posts->async);
}

static void free_posts(uv_handle_t *handle)
{
    struct hm_thread_queue *posts = handle->data;
    pthread_mutex_destroy(&posts->lock);
    hm_free(posts);
}

void hm_thread_queue_free(struct hm_thread_queue *posts)
{
    size_t count;
    struct post *items = run_posts(posts, &count);
    for (size_t i = 0; i < count; i++) {
        items[i].run(NULL, items[i].argument);
    }
    hm_free(items);
    uv_close((uv_handle_t *)&posts->async, free_posts);
}
