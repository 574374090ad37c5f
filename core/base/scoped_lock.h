/* Scoped mutex locking. */
#pragma once

#include <pthread.h>

static inline void hm_let_go(pthread_mutex_t **mutex)
{
    pthread_mutex_unlock(*mutex);
}

/* Locks a mutex, and unlocks it on any exit from the enclosing block. */
#define HM_SCOPED_LOCK(mutex)                                             \
    pthread_mutex_t *held_ __attribute__((cleanup(hm_let_go))) = (mutex); \
    pthread_mutex_lock(held_)
