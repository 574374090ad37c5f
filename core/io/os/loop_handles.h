/* Descriptors and timers on a libuv loop, each closed with one call. Sockets in this folder and I/O
 * of modules are built on them. */
#pragma once

#include "core/base/ids.h"
#include <hivemind/module.h>

#include <uv.h>

struct hm_watch;
struct hm_timer;

/* Watches a descriptor for HM_WATCH_READ and HM_WATCH_WRITE, and calls `ready` with the events
 * that occurred. An error is reported as all requested events; the next read, write or
 * getsockopt returns the error. Returns NULL if the descriptor cannot be polled, such as a
 * regular file. */
struct hm_watch *hm_watch_open(uv_loop_t *loop, int fd, int events,
                               void (*ready)(void *user, int events), void *user);
/* Changes the events. 0 pauses the watch; an error then goes unnoticed until it is watched
 * again. */
void hm_watch_set(struct hm_watch *watch, int events);
/* Stops and frees the watch; no further callback occurs. The descriptor stays open, and may be
 * closed immediately. Accepts NULL. */
void hm_watch_close(struct hm_watch *watch);

struct hm_timer *hm_timer_open(uv_loop_t *loop, void (*due)(void *user), void *user);
/* Starts the timer: it fires once, `delay` ms from now, and replaces the time set before. HM_NEVER
 * stops it. */
void hm_timer_set(struct hm_timer *timer, hm_ms delay);
/* Stops and frees the timer. Accepts NULL. */
void hm_timer_close(struct hm_timer *timer);

/* Closes a handle that was allocated with hm_alloc, and frees it when libuv is done with it. */
void hm_handle_close(uv_handle_t *handle);
