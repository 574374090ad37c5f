/* Tests the check `site-declarations`. This file replaces the doctor and its control node, because
 * no command can store an invalid record. */
#include "core/sites/site_messages.h"
#include "core/state/sites/declared_sites.h"
#include "core/wire/site_requests.h"
#include "modules/commands/nginx/admin.h"
#include "tests/unit/test.h"

#include <stdarg.h>

static char findings[1024];

/* Responds with one site on each page. */
bool hm_doctor_query(struct hm_doctor *doctor, const struct hm_message *question,
                     enum hm_message_kind, struct hm_message *reply)
{
    assert_int_equal(question->role_call.number, HM_SITE_REQUEST_LIST);
    HM_LOCAL(hm_buf, value);
    HM_LOCAL(hm_buf, page);
    const bool is_last = question->role_call.body.size > 0;
    struct hm_site_value key = {hm_bytes_of_text(is_last ? "novelty" : "timeout"),
                                hm_bytes_of_text("5000")};
    const struct hm_keyed_site site = {hm_bytes_of_text(is_last ? "b.example" : "a.example"),
                                       hm_name_of("shop"), hm_bytes_of_text("any"),
                                       .values = {&key, 1}};
    hm_message_encode(&value, &HM_MSG(keyed_name, site));
    const struct hm_record record = {.key = site.name, .value = hm_buf_view(&value)};
    struct hm_listed_site listed = {hm_declared_name_read(&record, &doctor->arena).site};
    hm_sites_page_encode(&(struct hm_sites_page){&listed, 1, is_last}, &page);
    *reply = HM_MSG(answer, .data = hm_arena_copy(&doctor->arena, hm_buf_view(&page)));
    return true;
}

uint32_t hm_doctor_role_timeout_ms(const struct hm_doctor *)
{
    return 1000;
}

bool hm_doctor_has_role(const struct hm_doctor *, const char *)
{
    return true;
}

void hm_doctor_add(struct hm_doctor *, struct hm_findings *, const char *format, ...)
{
    const size_t size = strlen(findings);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(findings + size, sizeof findings - size, format, arguments);
    va_end(arguments);
}

void hm_doctor_fix(struct hm_doctor *, const char *, ...)
{
}

TEST(the_doctor_names_only_the_site_with_an_unknown_key)
{
    static struct hm_doctor doctor;
    hm_check_site_declarations(&doctor);
    hm_arena_fini(&doctor.arena);
    assert_non_null(strstr(findings, "b.example has an unknown or invalid key"));
    assert_null(strstr(findings, "a.example"));
}
