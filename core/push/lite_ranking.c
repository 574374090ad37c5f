#include "core/push/lite_ranking.h"

#include <string.h>

const struct hm_lite_leases_candidate *hm_lite_candidate(const struct hm_lite_leases *leases,
                                                         const struct hm_id *id)
{
    return HM_FIND(leases->candidates, leases->candidate_count, candidate,
                   hm_id_equal(&candidate->peer.id, id));
}

static uint64_t rendezvous_score(const struct hm_id *lite, const struct hm_id *who)
{
    return hm_hash_id(hm_hash_id(0, lite), who);
}

struct rank {
    bool is_suspect;
    uint64_t score;
};

static bool comes_before(const struct rank *a, const struct rank *b)
{
    return a->is_suspect != b->is_suspect ? b->is_suspect : a->score > b->score;
}

size_t hm_lite_leases_rank(const struct hm_lite_leases *leases, const struct hm_id *lite,
                           struct hm_peer *out, size_t capacity)
{
    struct rank ranks[HM_LITE_LEASES_RANKED_MAX];
    size_t count = 0;
    HM_ASSERT(capacity <= HM_LITE_LEASES_RANKED_MAX);
    HM_EACH(leases->candidates, leases->candidate_count, one) {
        struct rank rank = {one->is_suspect, rendezvous_score(lite, &one->peer.id)};
        size_t at = count;
        while (at > 0 && comes_before(&rank, &ranks[at - 1])) {
            at--;
        }
        if (at == capacity) {
            continue;
        }
        if (count < capacity) {
            count++;
        }
        memmove(out + at + 1, out + at, (count - at - 1) * sizeof *out);
        memmove(ranks + at + 1, ranks + at, (count - at - 1) * sizeof *ranks);
        out[at] = one->peer;
        ranks[at] = rank;
    }
    return count;
}

bool hm_lite_is_own_client(const struct hm_lite_leases *leases,
                           const struct hm_lite_leases_entry *entry)
{
    const struct hm_lite_leases_candidate *recorded =
        hm_lite_candidate(leases, &entry->record.lease_holder);
    if (recorded) {
        return hm_id_equal(&recorded->peer.id, &leases->self);
    }
    const struct hm_id *best = NULL;
    for (size_t i = 0; i < leases->candidate_count; i++) {
        const struct hm_id *id = &leases->candidates[i].peer.id;
        if (!best || rendezvous_score(&entry->id, id) > rendezvous_score(&entry->id, best)) {
            best = id;
        }
    }
    return best && hm_id_equal(best, &leases->self);
}
