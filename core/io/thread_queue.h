/* A queue through which module threads run functions in the node's thread (hm_module_post). */
#pragma once

#include <hivemind/module.h>

#include <uv.h>

struct hm_posts;

/* `before` is called before the functions that run in one turn of the loop. */
struct hm_posts *hm_posts_new(uv_loop_t *loop, void (*before)(void *context), void *context);
/* Runs a function in the node's thread. May be called from any thread. */
void hm_posts_add(struct hm_posts *posts, struct hm_module_ctx *ctx,
                  void (*run)(struct hm_module_ctx *ctx, void *argument), void *argument);
/* Frees the queue; no thread may post any longer. Pending functions are called with a NULL
 * context. The loop must run once more. */
void hm_posts_free(struct hm_posts *posts);
