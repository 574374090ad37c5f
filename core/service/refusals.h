/* Decides whether a loss refuses a change, by the table in refusals.def. No I/O. */
#pragma once

#include "core/service/availability.h"

enum hm_reviewed_change : uint8_t {
    /* A drain of a service, a withdrawal or a replacement. The command or the role `http` reviews
     * the change on listings. */
    HM_REVIEWED_INSTANCE_CHANGE,
    /* A control node also reviews a replacement, because listings do not show allowlists. */
    HM_REVIEWED_REPLACEMENT,
    HM_REVIEWED_SPLIT,
    HM_REVIEWED_SITE_CHANGE,
    HM_REVIEWED_HOST_STOP, /* by the autoscaler, which cannot force the change */
};

/* Returns true if the loss refuses the change while the control plane has a quorum. */
[[nodiscard]] bool hm_loss_refuses(enum hm_reviewed_change change, const struct hm_loss *loss);
/* Returns true if the loss also refuses the change without a quorum. */
[[nodiscard]] bool hm_loss_refuses_without_quorum(enum hm_reviewed_change change,
                                                  const struct hm_loss *loss);
