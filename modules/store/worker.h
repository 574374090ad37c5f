/* A thread that does jobs for the node's thread, in their order. Several jobs that wait are one
 * round, so that they can share a commit. Where jobs share nothing, those of plain hosts have a
 * queue of their own and get a turn after each round, which is as long as that round was. */
#pragma once

#include <hivemind/module.h>
#include <pthread.h>

struct hm_worker;

struct hm_store_job;

struct hm_job_queue {
    struct hm_store_job *first;
    struct hm_store_job *last; /* valid if there is a first one */
};

struct hm_worker {
    struct hm_module_ctx *ctx;
    pthread_t thread;
    pthread_mutex_t lock; /* protects the following fields */
    pthread_cond_t changed;
    struct hm_job_queue jobs;
    struct hm_job_queue of_hosts; /* empty if there is `finish` */
    bool ends;
    /* Called after the jobs of a round have run, and before any is done; or NULL. */
    void (*finish)(struct hm_worker *worker, struct hm_store_job *jobs);
};

HM_MUST_USE enum hm_status
hm_worker_start(struct hm_worker *worker, struct hm_module_ctx *ctx, const char *name,
                void (*finish)(struct hm_worker *, struct hm_store_job *));
/* May be called from the node's thread alone. */
void hm_worker_add(struct hm_worker *worker, struct hm_store_job *job);
/* Has `done` called in the node's thread; for jobs that the worker's thread has made itself. */
void hm_worker_post(struct hm_worker *worker, struct hm_store_job *job);
/* Runs what was added, and ends the thread. */
void hm_worker_stop(struct hm_worker *worker);
