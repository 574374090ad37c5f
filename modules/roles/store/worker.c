#include "modules/roles/store/store.h"

#include <hivemind/base.h>
#include <hivemind/pending_requests.h>
#include <hivemind/system.h>

/* Minimum length of the time slice for jobs from host-only nodes (see worker.h). */
#define HOSTS_TURN_MS 20u

static void end_job(struct hm_module_ctx *ctx, void *argument)
{
    struct hm_store_job *job = argument;
    if (ctx) {
        job->done(ctx, job);
    } else {
        hm_store_job_free(job); /* the node has stopped, and the job's dataset is already freed */
    }
}

void hm_worker_post(struct hm_worker *worker, struct hm_store_job *job)
{
    if (!hm_module_post(worker->ctx, end_job, job)) {
        hm_store_job_free(job);
    }
}

static void check_client(struct hm_module_ctx *ctx, void *argument)
{
    struct hm_worker *worker = argument;
    if (!ctx) {
        return; /* the node has stopped, and the worker is already freed */
    }
    HM_SCOPED_LOCK(&worker->lock);
    worker->has_client = hm_module_reply_is_awaited(ctx, worker->checked_token);
    worker->checked_token = 0;
    pthread_cond_signal(&worker->changed);
}

/* Returns true if the job's client still waits. Only the node's thread knows that, so this function
 * blocks until that thread responds or stops the worker. */
static bool await_client_check(struct hm_worker *worker, const struct hm_store_job *job)
{
    pthread_mutex_lock(&worker->lock);
    worker->checked_token = job->token;
    pthread_mutex_unlock(&worker->lock);
    if (!hm_module_post(worker->ctx, check_client, worker)) {
        return false;
    }
    HM_SCOPED_LOCK(&worker->lock);
    while (worker->checked_token && !worker->is_stopping) {
        pthread_cond_wait(&worker->changed, &worker->lock);
    }
    return worker->has_client && !worker->is_stopping;
}

static void run_round(struct hm_worker *worker, struct hm_store_job *jobs)
{
    for (struct hm_store_job *job = jobs, *next; job; job = next) {
        next = job->next;
        if (job->needs_client && !await_client_check(worker, job)) {
            job->status = HM_BUSY;
            job->is_delayed = true;
        } else if (job->run) {
            job->run(job);
        }
        if (!worker->finish) { /* post now: a batch's responses may be large */
            hm_worker_post(worker, job);
        }
    }
    if (worker->finish) {
        worker->finish(worker, jobs);
        for (struct hm_store_job *next; jobs; jobs = next) {
            next = jobs->next;
            hm_worker_post(worker, jobs);
        }
    }
}

static void *run_worker(void *argument)
{
    struct hm_worker *worker = argument;
    hm_ms turn_ends = 0;
    pthread_mutex_lock(&worker->lock);
    while (worker->jobs.first || worker->host_jobs.first || !worker->is_stopping) {
        bool is_hosts_turn =
            worker->host_jobs.first && (!worker->jobs.first || hm_now_ms() < turn_ends);
        struct hm_store_job *jobs = is_hosts_turn ? worker->host_jobs.first : worker->jobs.first;
        if (!jobs) {
            pthread_cond_wait(&worker->changed, &worker->lock);
            continue;
        }
        if (is_hosts_turn) {
            worker->host_jobs.first = jobs->next;
            jobs->next = NULL;
        } else {
            worker->jobs.first = NULL;
        }
        pthread_mutex_unlock(&worker->lock);
        hm_ms began = hm_now_ms();
        run_round(worker, jobs);
        hm_ms now = hm_now_ms();
        if (!is_hosts_turn) {
            turn_ends = now + hm_max(now - began, HOSTS_TURN_MS);
        }
        pthread_mutex_lock(&worker->lock);
    }
    pthread_mutex_unlock(&worker->lock);
    return NULL;
}

enum hm_status hm_worker_start(struct hm_worker *worker, struct hm_module_ctx *ctx,
                               const char *name,
                               void (*finish)(struct hm_worker *, struct hm_store_job *))
{
    *worker = (struct hm_worker){.ctx = ctx, .finish = finish};
    pthread_mutex_init(&worker->lock, NULL);
    pthread_cond_init(&worker->changed, NULL);
    if (hm_thread_start(&worker->thread, name, run_worker, worker) != 0) {
        worker->ctx = NULL;
        return HM_NOT_STARTED;
    }
    return HM_OK;
}

void hm_worker_add(struct hm_worker *worker, struct hm_store_job *job)
{
    struct hm_job_queue *queue =
        job->is_of_host && !worker->finish ? &worker->host_jobs : &worker->jobs;
    job->next = NULL;
    HM_SCOPED_LOCK(&worker->lock);
    *(queue->first ? &queue->last->next : &queue->first) = job;
    queue->last = job;
    pthread_cond_signal(&worker->changed);
}

void hm_worker_stop(struct hm_worker *worker)
{
    if (worker->ctx) {
        pthread_mutex_lock(&worker->lock);
        worker->is_stopping = true;
        pthread_cond_signal(&worker->changed);
        pthread_mutex_unlock(&worker->lock);
        (void)pthread_join(worker->thread, NULL);
        worker->ctx = NULL;
    }
}
