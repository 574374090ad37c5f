/* Records findings and fixes of the checks, and the reasons why a check was incomplete. */
#include "modules/lib/diagnosis/doctor.h"

#include "core/base/utf8.h"
#include "core/base/words.h"

#include <stdarg.h>
#include <string.h>

void hm_doctor_add(struct hm_doctor *doctor, struct hm_findings *findings, const char *format, ...)
{
    char text[HM_FINDING_BYTES];
    HM_FORMAT(text, format);
    hm_findings_add(findings, doctor->check, text);
}

void hm_doctor_fix(struct hm_doctor *doctor, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    hm_text_put_command(hm_findings_add_fix_line(&doctor->problems), format, arguments);
    va_end(arguments);
}

void hm_doctor_fix_composed(struct hm_doctor *doctor, const char *format, ...)
{
    char text[HM_FINDING_BYTES];
    HM_FORMAT(text, format);
    hm_utf8_make_plain(text, strlen(text));
    hm_buf_append_text(hm_findings_add_fix_line(&doctor->problems), text);
}

bool hm_doctor_has_problem(const struct hm_doctor *doctor, const char *check)
{
    return HM_FIND(doctor->problems.items, doctor->problems.count, finding,
                   strcmp(finding->check, check) == 0) != NULL;
}

const char *hm_doctor_shell_quote(struct hm_doctor *doctor, const char *word)
{
    HM_LOCAL(hm_buf, quoted);
    hm_text_put_word(&quoted, word);
    return hm_arena_text(&doctor->arena, (const char *)quoted.data, quoted.size);
}
