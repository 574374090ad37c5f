#include "ngx_hivemind/routing/notice_slots.h"

#include "core/base/hash.h"

#include <string.h>

static constexpr size_t PROBES_MAX = 8;

static struct hm_bytes view_text(const char *text, size_t capacity)
{
    return (struct hm_bytes){(const uint8_t *)text, strnlen(text, capacity)};
}

/* Never returns 0. */
static uint32_t hash_subject(const struct hm_notice *notice)
{
    return hm_crc32c(notice->rule, view_text(notice->site, sizeof notice->site)) | 1u << 31;
}

static uint32_t sum_request(const struct hm_notice *notice)
{
    uint32_t sum = hm_crc32c(0, (struct hm_bytes){notice->peer.ip, sizeof notice->peer.ip});
    return hm_crc32c(sum + notice->peer.family, view_text(notice->path, sizeof notice->path));
}

/* Returns false if the slot belongs to another rule or site. */
static bool add_count(struct hm_notice_slot *slot, uint64_t hash, uint64_t count)
{
    uint64_t state = __atomic_load_n(&slot->state, __ATOMIC_RELAXED);
    while (state == 0 || state >> 32 == hash) {
        uint64_t total = hm_min((state & UINT32_MAX) + count, (uint64_t)UINT32_MAX);
        if (__atomic_compare_exchange_n(&slot->state, &state, hash << 32 | total, false,
                                        __ATOMIC_ACQ_REL, __ATOMIC_RELAXED)) {
            return true;
        }
    }
    return false;
}

void hm_notice_slots_add(struct hm_notice_slots *slots, const struct hm_notice *notice)
{
    uint32_t hash = hash_subject(notice);
    for (size_t i = 0; i < PROBES_MAX; i++) {
        struct hm_notice_slot *slot = &slots->slots[(hash + i) % HM_NOTICE_SLOTS];
        if (add_count(slot, hash, notice->count)) {
            slot->last = *notice;
            slot->checksum = sum_request(notice);
            return;
        }
    }
}

uint32_t hm_notice_slots_extend_streak(struct hm_notice_slots *slots, uint32_t site)
{
    uint64_t *streak = &slots->streaks[site % HM_NOTICE_STREAKS];
    uint64_t state = __atomic_load_n(streak, __ATOMIC_RELAXED);
    uint64_t length = state >> 32 == site ? state & UINT32_MAX : 0;
    length = hm_min(length + 1, (uint64_t)UINT32_MAX);
    __atomic_store_n(streak, (uint64_t)site << 32 | length, __ATOMIC_RELAXED);
    return (uint32_t)length;
}

void hm_notice_slots_clear(struct hm_notice_slots *slots)
{
    for (size_t i = 0; i < HM_NOTICE_STREAKS; i++) {
        __atomic_store_n(&slots->streaks[i], 0, __ATOMIC_RELAXED);
    }
    HM_EACH(slots->slots, HM_NOTICE_SLOTS, slot) {
        __atomic_store_n(&slot->state, 0, __ATOMIC_RELAXED);
    }
}

bool hm_notice_slots_take(struct hm_notice_slots *slots, size_t *cursor, struct hm_notice *out)
{
    while (*cursor < HM_NOTICE_SLOTS) {
        struct hm_notice_slot *slot = &slots->slots[(*cursor)++];
        if (__atomic_load_n(&slot->state, __ATOMIC_ACQUIRE) == 0) {
            continue;
        }
        struct hm_notice last = slot->last;
        uint32_t checksum = slot->checksum;
        uint64_t state = __atomic_exchange_n(&slot->state, 0, __ATOMIC_ACQ_REL);
        if (last.rule >= HM_NOTICE_RULE_COUNT || state >> 32 != hash_subject(&last)) {
            continue;
        }
        if (checksum != sum_request(&last) || (last.peer.family != 4 && last.peer.family != 6)) {
            last.peer = (struct hm_addr){};
            last.path[0] = '\0';
        }
        *out = hm_notice_make(last.rule, view_text(last.site, sizeof last.site), last.peer,
                              view_text(last.path, sizeof last.path));
        out->count = state & UINT32_MAX;
        return true;
    }
    return false;
}
