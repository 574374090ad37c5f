#include "core/service/traffic_split.h"

#include "core/base/words.h"
#include "core/service/tags/tags.h"

#include <stdio.h>
#include <string.h>

static bool parse_percent(struct hm_bytes text, uint32_t *out)
{
    if (text.size == 0 || text.size > strlen("100")) {
        return false;
    }
    *out = 0;
    HM_EACH(text.data, text.size, digit) {
        if (*digit < '0' || *digit > '9') {
            return false;
        }
        *out = *out * 10 + (uint32_t)(*digit - '0');
    }
    return *out <= 100;
}

/* Returns why the share cannot be added to the split, or NULL. */
static const char *parse_share(const struct hm_split *split, struct hm_bytes text,
                               struct hm_split_share *out)
{
    const uint8_t *equals = text.size ? memrchr(text.data, '=', text.size) : NULL;
    if (!equals) {
        return "expected TAG=PERCENT, such as v2=10";
    }
    struct hm_bytes tag = {text.data, (size_t)(equals - text.data)};
    if (!parse_percent((struct hm_bytes){equals + 1, text.size - tag.size - 1}, &out->percent)) {
        return "the percentage must be a whole number from 0 to 100, without a percent sign";
    }
    if (!hm_tag_is_valid(tag) || !hm_name_set(&out->tag, (const char *)tag.data, tag.size)) {
        return "the tag must be 1 to 63 bytes of text without control characters";
    }
    if (HM_FIND(split->shares, split->count, other, hm_name_equal(&other->tag, &out->tag))) {
        return "the tag is listed twice";
    }
    _Static_assert(HM_SPLIT_TAGS_MAX == 16, "the message states the limit");
    return split->count == HM_SPLIT_TAGS_MAX ? "a split can list at most 16 tags" : NULL;
}

bool hm_split_add(struct hm_split *split, struct hm_bytes share, struct hm_buf *why)
{
    struct hm_split_share parsed;
    const char *error = parse_share(split, share, &parsed);
    if (!error) {
        split->shares[split->count++] = parsed;
    } else if (hm_tag_is_valid(share)) {
        hm_buf_printf(why, "invalid share '%.*s': %s", HM_TEXT(share), error);
    } else {
        hm_buf_printf(why, "invalid share: %s", error);
    }
    return !error;
}

bool hm_split_is_complete(const struct hm_split *split, struct hm_buf *why)
{
    size_t total = HM_SUM(split->shares, split->count, share, share->percent);
    if (split->count && total != 100) {
        hm_buf_printf(why,
                      "invalid split: the shares add up to %zu, not to 100. List every tag that "
                      "should get requests, as in v1=90 v2=10",
                      total);
        return false;
    }
    return true;
}

bool hm_split_read(struct hm_bytes value, struct hm_split *out, struct hm_buf *why)
{
    HM_LOCAL(hm_buf, ignored);
    bool is_valid = true;
    if (!why) {
        why = &ignored;
    }
    out->count = 0;
    for (struct hm_bytes line; is_valid && hm_text_line(&value, &line);) {
        is_valid = hm_split_add(out, line, why);
    }
    is_valid = is_valid && hm_split_is_complete(out, why);
    if (!is_valid) {
        out->count = 0;
    }
    return is_valid;
}

void hm_split_write(const struct hm_split *split, struct hm_buf *out)
{
    HM_EACH(split->shares, split->count, share) {
        hm_buf_printf(out, "%s=%u\n", share->tag.text, share->percent);
    }
}

void hm_split_describe(const struct hm_split *split, struct hm_buf *out)
{
    HM_EACH(split->shares, split->count, share) {
        char word[HM_NAME_MAX + sizeof "=4294967295"];
        snprintf(word, sizeof word, "%s=%u", share->tag.text, share->percent);
        hm_buf_append_text(out, share == split->shares ? "" : " ");
        hm_text_put_word(out, word);
    }
}

void hm_split_write_command(const char *service, const struct hm_split *split, bool is_forced,
                            struct hm_buf *out)
{
    bool resembles_option = HM_FIND(split->shares, split->count, share, share->tag.text[0] == '-');
    const char *option = "";
    if (split->count == 0) {
        option = "--clear";
    } else if (resembles_option) {
        option = "-- ";
    }
    hm_buf_printf(out, "hivemind split %s %s%s", service, is_forced ? "--force " : "", option);
    hm_split_describe(split, out);
}

bool hm_split_excludes(const struct hm_split *split, const struct hm_label *tags, uint32_t count)
{
    return split->count && !HM_FIND(split->shares, split->count, share,
                                    hm_split_share_includes(share, tags, count));
}

bool hm_split_share_includes(const struct hm_split_share *share, const struct hm_label *tags,
                             uint32_t count)
{
    return HM_FIND(tags, count, tag, hm_name_equal(&tag->name, &share->tag));
}
