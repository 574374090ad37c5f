/* Tests forged records. Code that reads them must neither hang nor affect other records. */
#include "core/state/view/view.h"
#include "tests/unit/test.h"

#define NO_ID "00000000000000000000000000000000"

static void load(struct hm_view *view, const char *scope, const char *key,
                 const struct hm_message *message)
{
    HM_LOCAL(hm_buf, value);
    hm_message_encode(&value, message);
    hm_records_load(&view->records, &(struct hm_record){hm_name_of(scope), hm_bytes_of_text(key),
                                                        hm_buf_view(&value), 1});
}

TEST(test_a_braked_host_without_an_id_does_not_restart_the_walk)
{
    struct hm_view view = {0};
    struct hm_id host = {{0}};
    struct hm_braked braked;
    load(&view, HM_SCOPE_BRAKED, NO_ID, &HM_MSG(braked, hm_name_of("forged")));
    load(&view, HM_SCOPE_BRAKED, "01000000000000000000000000000000",
         &HM_MSG(braked, hm_name_of("web-1")));
    assert_true(hm_view_next_braked(&view, &host, &braked));
    assert_string_equal(braked.name.text, "web-1");
    assert_false(hm_view_next_braked(&view, &host, &braked));
    hm_view_fini(&view);
}
