/* A queue through which module threads run functions in the node's thread (hm_module_post). */
#pragma once

#include <hivemind/module.h>

#include <uv.h>

struct hm_thread_queue;

/* `before` is called before the functions that run in one turn of the loop. */
struct hm_thread_queue *hm_thread_queue_new(uv_loop_t *loop, void (*before)(void *context),
                                            void *context);
/* Runs a function in the node's thread. May be called from any thread. */
void hm_thread_queue_add(struct hm_thread_queue *posts, struct hm_module_ctx *ctx,
                         void (*run)(struct hm_module_ctx *ctx, void *argument), void *argument);
/* Frees the queue; no thread may post any longer. Pending functions are called with a NULL
 * context. The loop must run once more. */
void hm_thread_queue_free(struct hm_thread_queue *posts);
