/* Checks the stream handshake against the test vectors in docs/internals/wire-format.md. The
 * vectors were computed from that specification with another cryptographic library. */
#include "core/base/memory.h"
#include "core/wire/signed_stream.h"
#include "tests/unit/test.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

static char page[1u << 16];
static struct hm_arena arena;

int set_up_all(void **)
{
    FILE *file = fopen(SPECIFICATION, "r");
    if (!file) {
        perror(SPECIFICATION);
        return -1;
    }
    size_t size = fread(page, 1, sizeof page - 1, file);
    fclose(file);
    return size > 0 ? 0 : -1;
}

int tear_down_all(void **)
{
    hm_arena_fini(&arena);
    return 0;
}

/* A vector begins with its name at the start of a line, and continues on indented lines. */
static struct hm_bytes read_vector(const char *name)
{
    char label[32];
    uint8_t value[256];
    size_t size = 0;
    snprintf(label, sizeof label, "\n%s ", name);
    const char *section = strstr(page, "### Test vectors");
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

static void expect_vector(const char *name, const uint8_t *data, size_t size)
{
    struct hm_bytes expected = read_vector(name);
    assert_int_equal(size, expected.size);
    assert_memory_equal(data, expected.data, size);
}

struct endpoint {
    struct hm_key cluster_key;
    uint64_t cluster;
    struct hm_node_key key;
    struct hm_id id;
    struct hm_handshake handshake;
};

static struct endpoint make_endpoint(const char *seed, const char *ephemeral, const char *id)
{
    struct endpoint end = {0};
    struct hm_reader cluster = hm_reader_of(read_vector("cluster_id"));
    end.cluster = hm_get_u64(&cluster);
    hm_key_generate(read_vector("cluster_key").data, &end.cluster_key);
    hm_node_key_init(&end.key, read_vector(seed).data);
    memcpy(end.handshake.secret, read_vector(ephemeral).data, HM_KEY_BYTES);
    memcpy(end.id.bytes, read_vector(id).data, sizeof end.id.bytes);
    assert_true(hm_id_fits(&end.id, &end.key.id));
    return end;
}

TEST(test_connecting_node)
{
    struct endpoint end = make_endpoint("c_seed", "c_ephemeral", "c_id");
    uint8_t preamble[HM_PREAMBLE_BYTES];
    hm_preamble_make(&end.cluster_key, end.cluster, read_vector("c_random").data, preamble);
    hm_preamble_mark(&end.cluster_key, preamble);
    expect_vector("preamble", preamble, sizeof preamble);

    const uint8_t *greeting = read_vector("greeting").data;
    struct hm_id peer;
    struct hm_id peer_key;
    struct hm_stream_seal first;
    assert_int_equal(hm_greeting_read(&end.cluster_key, preamble, greeting, &peer, &first), HM_OK);
    expect_vector("a_id", peer.bytes, sizeof peer.bytes);

    HM_LOCAL(hm_buf, plain);
    HM_LOCAL(hm_buf, frame);
    struct hm_stream_seal stream = first;
    hm_put_u64(&plain, end.cluster);
    assert_true(hm_hello_make(&end.handshake, &end.key, &end.id, preamble, greeting,
                              hm_buf_extend(&plain, HM_HELLO_BYTES), &stream, &peer_key));
    assert_true(hm_id_fits(&peer, &peer_key));
    hm_stream_seal(&first, hm_buf_view(&plain), &frame);
    expect_vector("first_frame", frame.data, frame.size);
    expect_vector("stream_key", stream.subkey, sizeof stream.subkey);

    hm_buf_clear(&frame);
    hm_stream_seal(&stream, read_vector("payload"), &frame);
    expect_vector("second_frame", frame.data, frame.size);
}

TEST(test_accepting_node)
{
    struct endpoint end = make_endpoint("a_seed", "a_ephemeral", "a_id");
    const uint8_t *preamble = read_vector("preamble").data;
    uint8_t greeting[HM_SIGNED_GREETING_BYTES];
    struct hm_stream_seal stream;
    assert_true(hm_preamble_is_marked(&end.cluster_key, preamble));
    hm_greeting_make(&end.cluster_key, end.cluster, read_vector("a_random").data, &end.id, preamble,
                     greeting, &stream);
    hm_greeting_sign(&end.handshake, &end.key, preamble, greeting);
    expect_vector("greeting", greeting, sizeof greeting);

    HM_LOCAL(hm_buf, plain);
    struct hm_id peer_key;
    assert_int_equal(hm_stream_open(&stream, read_vector("first_frame"), &plain), HM_OK);
    struct hm_bytes hello = {plain.data + sizeof end.cluster, plain.size - sizeof end.cluster};
    assert_true(hm_hello_read(&end.handshake, hello, &stream, &peer_key));
    expect_vector("stream_key", stream.subkey, sizeof stream.subkey);

    hm_buf_clear(&plain);
    assert_int_equal(hm_stream_open(&stream, read_vector("second_frame"), &plain), HM_OK);
    expect_vector("payload", plain.data, plain.size);
}
