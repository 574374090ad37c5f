/* Fixture for the configuration tests: a schema, an error list, and a parse that must succeed. */
#pragma once

#include "core/base/memory.h"
#include "tests/conf_parse.h"
#include "tests/unit/conf/conf_example.h"
#include "tests/unit/test.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

/* Two lines with the keys that every configuration requires. */
#define NEEDED "key_file: /k\nroles: [host]\n"

struct fixture {
    struct hm_arena arena;
    const struct hm_conf_schema *schema;
    struct hm_conf_errors errors;
    struct hm_buf printed;
};

static inline int set_up(void **state)
{
    struct fixture *fixture = hm_alloc(1, sizeof *fixture);
    fixture->schema = example_schema(&fixture->arena);
    *state = fixture;
    return 0;
}

static inline int tear_down(void **state)
{
    struct fixture *fixture = *state;
    hm_conf_errors_fini(&fixture->errors);
    hm_buf_fini(&fixture->printed);
    hm_arena_fini(&fixture->arena);
    hm_free(fixture);
    return 0;
}

static inline const char *printed_errors(struct fixture *fixture)
{
    hm_buf_clear(&fixture->printed);
    hm_conf_errors_print(&fixture->errors, &fixture->printed);
    hm_put_u8(&fixture->printed, 0);
    return (const char *)fixture->printed.data;
}

static inline struct hm_conf *parse(struct fixture *fixture, const char *text)
{
    struct hm_conf *conf = NULL;
    enum hm_status status =
        hm_conf_parse(fixture->schema, "a.yaml", hm_bytes_of_text(text), &fixture->errors, &conf);
    if (status != HM_OK) {
        fail_msg("%s%s", text, printed_errors(fixture));
    }
    return conf;
}
