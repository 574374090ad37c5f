/* A thread that runs jobs for the node's thread, in order. All waiting jobs form one batch, so
 * that they can share a commit. In a worker without `finish`, jobs from host-only nodes have a
 * separate queue, which gets a time slice after each batch, as long as that batch took. */
#pragma once

#include <hivemind/module.h>

#include <pthread.h>

struct hm_worker;

struct hm_store_job;

struct hm_job_queue {
    struct hm_store_job *first;
    struct hm_store_job *last; /* the last job; valid if `first` is not NULL */
};

struct hm_worker {
    struct hm_module_ctx *ctx;
    pthread_t thread;
    pthread_mutex_t lock; /* protects the following fields */
    pthread_cond_t changed;
    struct hm_job_queue jobs;
    /* Jobs requested by host-only nodes; unused if `finish` is set. */
    struct hm_job_queue host_jobs;
    bool is_stopping;
    /* The request whose client the node's thread is checking; 0: none. */
    uint64_t checked_token;
    bool has_client; /* the result of that check */
    /* Called after a batch has run, before any job's `done`. May be NULL. */
    void (*finish)(struct hm_worker *worker, struct hm_store_job *jobs);
};

HM_MUST_USE enum hm_status
hm_worker_start(struct hm_worker *worker, struct hm_module_ctx *ctx, const char *name,
                void (*finish)(struct hm_worker *, struct hm_store_job *));
/* Queues a job. Call only from the node's thread. */
void hm_worker_add(struct hm_worker *worker, struct hm_store_job *job);
/* Schedules the job's `done` in the node's thread. For jobs that the worker thread created. */
void hm_worker_post(struct hm_worker *worker, struct hm_store_job *job);
/* Runs the remaining jobs, except those that need a client, and joins the thread. */
void hm_worker_stop(struct hm_worker *worker);
