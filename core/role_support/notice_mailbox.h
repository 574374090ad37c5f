/* Carries notices from the threads of a role to the node's thread. */
#pragma once

#include "core/wire/notice.h"

#include <pthread.h>

/* Between two calls of hm_notice_mailbox_take, the notices for further sites are dropped. */
constexpr size_t HM_NOTICE_MAILBOX_MAX = 16;

/* Initialize `lock`, and zero the other fields. */
struct hm_notice_mailbox {
    pthread_mutex_t lock;
    size_t count;
    struct hm_notice notices[HM_NOTICE_MAILBOX_MAX]; /* one for each rule and site */
};

/* Adds a notice, in any thread. Returns true if the mailbox was empty; the caller must then wake
 * the node's thread. */
[[nodiscard]] bool hm_notice_mailbox_add(struct hm_notice_mailbox *mailbox,
                                         const struct hm_notice *notice);

/* Moves the notices to `out`, and returns their number. */
size_t hm_notice_mailbox_take(struct hm_notice_mailbox *mailbox,
                              struct hm_notice out[static HM_NOTICE_MAILBOX_MAX]);
