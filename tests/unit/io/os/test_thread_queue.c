/* Tests the queue through which module threads post work to the node's thread. Every item must
 * run on the node's thread, in order. */
#include "core/io/os/thread_queue.h"
#include "tests/unit/test.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#define POSTS   10000u
#define THREADS 4u

static struct hm_thread_queue *posts;
static pthread_t loop_thread;
static size_t next[THREADS]; /* the next expected item, per thread */
static size_t run_count;
static size_t ended_count; /* items that ran without a node */
static size_t before_count;

static void before(void *context)
{
    (void)context;
    before_count++;
}

static void run(struct hm_module_ctx *ctx, void *argument)
{
    size_t thread = (size_t)argument / POSTS;
    assert_true(pthread_equal(pthread_self(), loop_thread));
    assert_int_equal((size_t)argument % POSTS, next[thread]++);
    *(ctx ? &run_count : &ended_count) += 1;
}

static void *add(void *argument)
{
    for (size_t i = 0; i < POSTS; i++) {
        hm_thread_queue_add(posts, (struct hm_module_ctx *)&posts, run,
                            (void *)((size_t)argument * POSTS + i));
    }
    return NULL;
}

TEST(test_posts_from_many_threads_run_on_the_loop)
{
    uv_loop_t loop;
    pthread_t threads[THREADS];
    loop_thread = pthread_self();
    uv_loop_init(&loop);
    posts = hm_thread_queue_new(&loop, before, NULL);
    for (size_t i = 0; i < THREADS; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, add, (void *)i), 0);
    }
    while (run_count < THREADS * POSTS) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    for (size_t i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
    assert_true(before_count > 0);
    /* The node stops before these items run. */
    next[1] = 0;
    add((void *)1);
    assert_int_equal(ended_count, 0);
    hm_thread_queue_free(posts);
    assert_int_equal(ended_count, POSTS);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_int_equal(run_count, THREADS * POSTS);
}
