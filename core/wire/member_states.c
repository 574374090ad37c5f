#include "core/wire/member_states.h"

#include <string.h>

/* The keywords and their order are wire format. */
static const struct {
    enum hm_member_state state;
    const char *keyword;
} keywords[] = {
    {HM_MEMBER_IS_SELF, "self"},
    {HM_MEMBER_IS_VOTER, "voter"},
    {HM_MEMBER_IS_LEARNER, "learner"},
    {HM_MEMBER_IS_LEADER, "leader"},
    {HM_MEMBER_IS_ALIVE, "alive"},
    {HM_MEMBER_IS_SUSPECT, "suspect"},
    {HM_MEMBER_IS_STOPPING, "stopping"},
    {HM_MEMBER_IS_UNCONFIRMED, "unconfirmed"},
    {HM_MEMBER_IS_UNREACHABLE, "unreachable"},
};

struct hm_bytes hm_member_states_encode(unsigned states, struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, text);
    HM_EACH(keywords, HM_COUNT(keywords), row) {
        if (states & row->state) {
            hm_buf_printf(&text, "%s%s", text.size ? "," : "", row->keyword);
        }
    }
    return hm_arena_copy(arena, hm_buf_view(&text));
}

unsigned hm_member_states_decode(struct hm_bytes states)
{
    unsigned found = 0;
    for (size_t start = 0; start < states.size;) {
        const uint8_t *first = states.data + start;
        const uint8_t *comma = memchr(first, ',', states.size - start);
        const struct hm_bytes word = {first, comma ? (size_t)(comma - first) : states.size - start};
        HM_EACH(keywords, HM_COUNT(keywords), row) {
            if (hm_text_is(word, row->keyword)) {
                found |= row->state;
            }
        }
        start += word.size + 1;
    }
    return found;
}

bool hm_member_states_have(struct hm_bytes states, enum hm_member_state state)
{
    return hm_member_states_decode(states) & state;
}
