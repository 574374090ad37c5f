/* What editors and web pages do to the text of a file. Only a byte order mark identifies an
 * encoding; nothing is guessed. */
#include <hivemind/base.h>

#include <string.h>

#define SPACE_REMEDY ": replace it with a plain space"
#define QUOTE_CAUSE  "found a typographic quote: replace it with a plain quote"

const char *hm_text_skip_mark(struct hm_bytes *text)
{
    const struct hm_bytes utf8 = hm_bytes_of_text("\xef\xbb\xbf");
    if (hm_bytes_has_prefix(*text, hm_bytes_of_text("\xff\xfe")) ||
        hm_bytes_has_prefix(*text, hm_bytes_of_text("\xfe\xff"))) {
        return "the file is encoded as UTF-16: save the file as UTF-8";
    }
    if (hm_bytes_has_prefix(*text, utf8)) {
        *text = (struct hm_bytes){text->data + utf8.size, text->size - utf8.size};
    }
    return nullptr;
}

const char *hm_text_find_lookalike(struct hm_bytes text)
{
    static const struct {
        const char *character;
        const char *cause;
    } lookalikes[] = {
        {"\u00a0", "found a no-break space (U+00A0)" SPACE_REMEDY},
        {"\u2007", "found a no-break space (U+2007)" SPACE_REMEDY},
        {"\u202f", "found a no-break space (U+202F)" SPACE_REMEDY},
        {"\u200b", "found a zero-width space (U+200B): delete it"},
        {"\ufeff", "found a byte order mark (U+FEFF): delete it"},
        {"\u2018", QUOTE_CAUSE},
        {"\u2019", QUOTE_CAUSE},
        {"\u201c", QUOTE_CAUSE},
        {"\u201d", QUOTE_CAUSE},
        {"\u201e", QUOTE_CAUSE},
    };
    HM_EACH(lookalikes, HM_COUNT(lookalikes), one) {
        if (text.size && memmem(text.data, text.size, one->character, strlen(one->character))) {
            return one->cause;
        }
    }
    return nullptr;
}
