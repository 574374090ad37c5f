/* Records findings and fixes of the checks, and the reasons why a check was incomplete. */
#include "core/cli/doctor/doctor.h"

#include "core/base/memory.h"
#include "core/base/utf8.h"
#include "core/base/words.h"

#include <stdarg.h>
#include <string.h>

#define TEXT_BYTES 4096

void hm_doctor_add(struct hm_doctor *doctor, struct hm_findings *findings, const char *format, ...)
{
    char text[TEXT_BYTES];
    struct hm_finding finding = {.check = doctor->check};
    HM_FORMAT(text, format);
    hm_utf8_make_plain(text, strlen(text)); /* a newline could forge a suggested command */
    hm_buf_append_text(&finding.what, text);
    HM_APPEND(findings->items, findings->count) = finding;
}

/* Starts a new line in the fix of the last finding, and returns that buffer. */
static struct hm_buf *next_line(struct hm_doctor *doctor)
{
    struct hm_buf *fix = &doctor->found.items[doctor->found.count - 1].fix;
    hm_buf_append_text(fix, fix->size ? "\n" : "");
    return fix;
}

void hm_doctor_fix(struct hm_doctor *doctor, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    hm_text_put_command(next_line(doctor), format, arguments);
    va_end(arguments);
}

void hm_doctor_fix_composed(struct hm_doctor *doctor, const char *format, ...)
{
    char text[TEXT_BYTES];
    HM_FORMAT(text, format);
    hm_utf8_make_plain(text, strlen(text));
    hm_buf_append_text(next_line(doctor), text);
}

bool hm_doctor_has_found(const struct hm_doctor *doctor, const char *check)
{
    return HM_FIND(doctor->found.items, doctor->found.count, finding,
                   strcmp(finding->check, check) == 0) != NULL;
}

const char *hm_doctor_word(struct hm_doctor *doctor, const char *word)
{
    HM_LOCAL(hm_buf, quoted);
    hm_text_put_word(&quoted, word);
    return hm_arena_text(&doctor->arena, (const char *)quoted.data, quoted.size);
}
