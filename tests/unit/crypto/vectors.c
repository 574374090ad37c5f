#include "tests/unit/crypto/vectors.h"

#include "core/base/memory.h"
#include "tests/unit/test.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

static struct hm_arena arena;

static const char *read_page(void)
{
    static char page[1u << 16];
    if (!*page) {
        FILE *file = fopen(SPECIFICATION, "r");
        assert_non_null(file);
        size_t size = fread(page, 1, sizeof page - 1, file);
        fclose(file);
        assert_in_range(size, 1, sizeof page - 2);
    }
    return page;
}

/* A vector begins with its name at the start of a line, and continues on indented lines. */
struct hm_bytes read_vector(const char *name)
{
    char label[32];
    uint8_t value[256];
    size_t size = 0;
    snprintf(label, sizeof label, "\n%s ", name);
    const char *section = strstr(read_page(), "\n## Test vectors");
    assert_non_null(section);
    const char *start = strstr(section, label);
    assert_non_null(start);
    start += strlen(label);
    const char *end = strchr(start, '\n');
    while (end[1] == ' ') {
        end = strchr(end + 1, '\n');
    }
    assert_int_equal(
        sodium_hex2bin(value, sizeof value, start, (size_t)(end - start), " \n", &size, NULL), 0);
    return hm_arena_copy(&arena, (struct hm_bytes){value, size});
}

void expect_vector(const char *name, const uint8_t *data, size_t size)
{
    struct hm_bytes expected = read_vector(name);
    assert_int_equal(size, expected.size);
    assert_memory_equal(data, expected.data, size);
}
