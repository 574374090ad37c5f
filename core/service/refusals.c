#include "core/service/refusals.h"

#include "core/base/memory.h"

enum causes : uint8_t { CAUSES_ANY, CAUSES_SPLIT, CAUSES_OTHER };

enum targets : uint8_t {
    TARGETS_DECLARED = HM_TARGET_DECLARED_SITE | HM_TARGET_ROUTE,
    TARGETS_NAMED = TARGETS_DECLARED | HM_TARGET_UNDECLARED_SITE,
    TARGETS_ALL = TARGETS_NAMED | HM_TARGET_SERVICE,
};

enum outcome : uint8_t { OUTCOME_PASSES, OUTCOME_REFUSED, OUTCOME_UNCOMMITTED };

static const struct refusal {
    enum hm_reviewed_change change;
    enum hm_loss_code code;
    enum causes causes;
    unsigned targets;
    enum outcome without_quorum;
} refusals[] = {
#define HM_REFUSAL(change, code, causes, targets, without_quorum)              \
    {HM_REVIEWED_##change, HM_LOSS_##code, CAUSES_##causes, TARGETS_##targets, \
     OUTCOME_##without_quorum},
#include "core/service/refusals.def"
#undef HM_REFUSAL
};

static bool matches_row(const struct refusal *row, enum hm_reviewed_change change,
                        const struct hm_loss *loss)
{
    const enum causes causes = hm_cause_is_split(loss->cause) ? CAUSES_SPLIT : CAUSES_OTHER;
    bool has_cause = row->causes == CAUSES_ANY || row->causes == causes;
    return row->change == change && loss->codes & row->code && has_cause &&
           loss->target & row->targets;
}

bool hm_loss_refuses(enum hm_reviewed_change change, const struct hm_loss *loss)
{
    return HM_FIND(refusals, HM_COUNT(refusals), row, matches_row(row, change, loss));
}

bool hm_loss_refuses_without_quorum(enum hm_reviewed_change change, const struct hm_loss *loss)
{
    return HM_FIND(refusals, HM_COUNT(refusals), row,
                   matches_row(row, change, loss) && row->without_quorum != OUTCOME_PASSES);
}
