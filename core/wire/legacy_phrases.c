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
