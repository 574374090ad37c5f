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
