/* Fuzzes the parsers through which nginx passes a client's request: paths, forwarding headers and
 * cookies. These parsers must not retain memory. The first line of the input is a route's prefix or
 * a cookie's name, and the remainder is the client's text. */
#include "core/sites/request_path.h"
#include "ngx_hivemind/routing/headers/cookie_header.h"
#include "ngx_hivemind/routing/headers/forwarded_headers.h"
#include "ngx_hivemind/routing/prefix_removal.h"
#include "tests/fuzz/memory_bound.h"

#include <hivemind/base.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void assert_within(struct hm_bytes part, struct hm_bytes whole)
{
    if (part.size > 0) {
        HM_ASSERT(part.data >= whole.data && part.data + part.size <= whole.data + whole.size);
    }
}

/* The buffers have their documented sizes, so that ASan detects a write beyond them. */
static void try_path(struct hm_bytes text, struct hm_bytes prefix)
{
    HM_AUTO_FREE uint8_t *segments = hm_alloc(text.size + 1, 1);
    struct hm_request_path path = hm_request_path_parse(text, segments);
    assert_within(path.segments, (struct hm_bytes){segments, text.size + 1});
    (void)hm_path_has_extra_slash(text);
    if (prefix.size == 0 || prefix.data[0] != '/') {
        return;
    }
    if (!path.has_dot_segment) {
        (void)hm_request_path_may_match(&path, prefix);
        (void)hm_request_path_must_match(&path, prefix);
    }
    HM_AUTO_FREE uint8_t *buffer = hm_alloc(text.size, 1);
    struct hm_bytes rest;
    if (hm_path_remove_prefix(text, prefix, buffer, &rest)) {
        assert_within(rest, (struct hm_bytes){buffer, text.size});
        HM_ASSERT(rest.size > 0 && rest.data[0] == '/' && !hm_path_has_extra_slash(rest));
    }
}

static void try_value(struct hm_bytes value, struct hm_bytes header)
{
    struct hm_addr addr;
    assert_within(value, header);
    (void)hm_forwarded_is_https(value);
    if (hm_forwarded_parse_address(value, &addr)) {
        HM_ASSERT(addr.family == 4 || addr.family == 6);
    }
}

static void try_forwarding_headers(struct hm_bytes header)
{
    struct hm_bytes value;
    struct hm_bytes rest = header;
    while ((value = hm_forwarded_next_item(&rest)).size > 0) {
        try_value(value, header);
    }
    rest = header;
    while (hm_forwarded_next_parameter(&rest, "for", &value)) {
        try_value(value, header);
    }
}

/* No text of the client may hide the address that a proxy appends. */
static void try_appended_address(struct hm_bytes text)
{
    HM_LOCAL(hm_buf, header);
    hm_buf_set(&header, text);
    hm_buf_append_text(&header, ", for=192.0.2.1");
    struct hm_bytes rest = hm_buf_view(&header);
    struct hm_bytes value;
    struct hm_bytes last = {0};
    while (hm_forwarded_next_parameter(&rest, "for", &value)) {
        last = value;
    }
    HM_ASSERT(hm_text_is(last, "192.0.2.1"));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hm_bytes text = {data, size};
    struct hm_bytes setting;
    uint64_t values[2];
    if (!hm_text_line(&text, &setting)) {
        return 0;
    }
    /* The first comparison of non-ASCII text loads a locale, which stays in memory. */
    try_path(hm_bytes_of_text("/\xc3\xa4"), hm_bytes_of_text("/a"));
    size_t heap_max = heap_bytes() + HEAP_NOISE_BYTES;
    try_path(text, setting);
    try_forwarding_headers(text);
    try_appended_address(text);
    HM_ASSERT(hm_cookie_header_read(text, setting, values, HM_COUNT(values)) <= HM_COUNT(values));
    HM_ASSERT(heap_bytes() <= heap_max);
    return 0;
}
