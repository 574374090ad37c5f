#include "core/wire/legacy_phrases.h"

#include <string.h>

static bool contains_phrase(struct hm_bytes text, const char *phrase)
{
    return text.size && memmem(text.data, text.size, phrase, strlen(phrase));
}

/* ---- refused joins ---- */

bool hm_phrase_refuses_clone(struct hm_bytes reason)
{
    return contains_phrase(reason, HM_PHRASE_CLONE_REFUSED);
}

bool hm_phrase_refuses_clone_of(struct hm_bytes reason, const char *original)
{
    HM_LOCAL(hm_buf, phrase);
    hm_buf_printf(&phrase, HM_PHRASE_CLONE_OF, original);
    return contains_phrase(reason, hm_buf_text(&phrase));
}

/* ---- DNS records ---- */

bool hm_phrase_reports_generated_name(struct hm_bytes lines)
{
    return contains_phrase(lines, HM_PHRASE_GENERATED_NAME);
}

/* ---- certificate orders ---- */

bool hm_phrase_reports_running_order(struct hm_bytes record)
{
    size_t size = strlen(HM_PHRASE_ORDER_RUNNING);
    /* A colon precedes an error message, which is text from the CA. */
    return record.size >= size &&
           memcmp(record.data + record.size - size, HM_PHRASE_ORDER_RUNNING, size) == 0 &&
           !memchr(record.data, ':', record.size);
}

/* ---- the status of a node ---- */

bool hm_phrase_lists_instance(const char *list, const char *service, uint16_t port, const char *ip)
{
    HM_LOCAL(hm_buf, items);
    HM_LOCAL(hm_buf, item);
    hm_buf_printf(&items, ", %s,", list);
    hm_buf_printf(&item, ", %s:%u%s%s,", service, port, ip ? HM_PHRASE_INSTANCE_ADDRESS : "",
                  ip ? ip : "");
    return contains_phrase(hm_buf_view(&items), hm_buf_text(&item));
}

bool hm_phrase_reports_uncommitted_zone(struct hm_bytes value)
{
    return contains_phrase(value, HM_PHRASE_COMMIT_ZONE);
}

const char *hm_phrase_find_key_removal_time(const char *value)
{
    const char *phrase = strstr(value, HM_PHRASE_DS_UNTIL);
    return phrase ? phrase + strlen(HM_PHRASE_DS_UNTIL) : NULL;
}

/* ---- the status of the control plane ---- */

bool hm_phrase_reports_revoked_voter(struct hm_bytes summary, const char *address)
{
    HM_LOCAL(hm_buf, phrase);
    hm_buf_printf(&phrase, HM_PHRASE_VOTER_REVOKED, address);
    return contains_phrase(summary, hm_buf_text(&phrase));
}

/* ---- refused virtual hosts ---- */

/* The space before each phrase keeps a name such as a--take-over.example.org from matching. */
enum hm_claim_obstacle hm_phrase_decode_claim_obstacle(struct hm_bytes reason)
{
    if (contains_phrase(reason, " " HM_PHRASE_TAKE_OVER)) {
        return HM_CLAIM_OBSTACLE_RESERVED;
    }
    return contains_phrase(reason, " " HM_PHRASE_SITE_FILE) ? HM_CLAIM_OBSTACLE_UNDECLARED
                                                            : HM_CLAIM_OBSTACLE_OTHER;
}

struct hm_bytes hm_phrase_find_refused_vhost(struct hm_bytes reason)
{
    return hm_text_word(&reason);
}
