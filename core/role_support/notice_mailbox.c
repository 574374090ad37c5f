#include "core/role_support/notice_mailbox.h"

#include <hivemind/base.h>
#include <hivemind/system.h>

#include <string.h>

bool hm_notice_mailbox_add(struct hm_notice_mailbox *mailbox, const struct hm_notice *notice)
{
    HM_SCOPED_LOCK(&mailbox->lock);
    bool was_empty = mailbox->count == 0;
    struct hm_notice *known =
        HM_FIND(mailbox->notices, mailbox->count, one,
                one->rule == notice->rule && strcmp(one->site, notice->site) == 0);
    if (known) {
        uint64_t earlier_count = known->count;
        *known = *notice;
        known->count += earlier_count;
    } else if (mailbox->count < HM_NOTICE_MAILBOX_MAX) {
        mailbox->notices[mailbox->count++] = *notice;
    }
    return was_empty;
}

size_t hm_notice_mailbox_take(struct hm_notice_mailbox *mailbox,
                              struct hm_notice out[static HM_NOTICE_MAILBOX_MAX])
{
    HM_SCOPED_LOCK(&mailbox->lock);
    size_t count = mailbox->count;
    memcpy(out, mailbox->notices, count * sizeof *out);
    mailbox->count = 0;
    return count;
}
