/* Tests the names role: the map (against a reference implementation), the state machine,
 * snapshots and invalid input. */
#include "core/base/memory.h"
#include "core/base/random.h"
#include "core/base/utf8.h"
#include "core/log/replica.h"
#include "core/name_registry/names.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEYS 3000u

/* ---- the map ---- */

struct plain {
    bool is_present[KEYS];
    uint64_t index[KEYS];
    size_t count;
    size_t seen; /* during iteration: lower bound for the next key */
    size_t visited;
};

static struct hm_bytes key_of(size_t number, char text[32])
{
    snprintf(text, 32, "k%05zu", number);
    return hm_bytes_of_text(text);
}

static bool visit(void *context, const struct names_entry *entry)
{
    struct plain *plain = context;
    char text[32];
    while (plain->seen < KEYS && !plain->is_present[plain->seen]) {
        plain->seen++;
    }
    assert_true(plain->seen < KEYS);
    assert_true(hm_bytes_equal(names_name(entry), key_of(plain->seen, text)));
    assert_int_equal(entry->index, plain->index[plain->seen]);
    plain->seen++;
    plain->visited++;
    return true;
}

static void compare(const struct names_map *map, struct plain *plain, size_t from)
{
    char text[32];
    assert_int_equal(map->count, plain->count);
    plain->seen = from;
    plain->visited = 0;
    names_map_walk(map, from ? key_of(from, text) : (struct hm_bytes){0}, visit, plain);
    size_t expected = 0;
    for (size_t i = from; i < KEYS; i++) {
        expected += plain->is_present[i];
    }
    assert_int_equal(plain->visited, expected);
}

static void change(struct names_map *map, struct plain *plain, size_t number, uint64_t index)
{
    char text[32];
    struct hm_bytes key = key_of(number, text);
    const struct names_entry *found = names_map_find(map, key);
    assert_int_equal(found != NULL, plain->is_present[number]);
    assert_true(!found || found->index == plain->index[number]);
    if (found) {
        assert_true(names_map_erase(map, key));
        assert_false(names_map_erase(map, key));
        plain->count--;
    } else {
        names_map_add(map, key, hm_bytes_of_text("o"), index, 1);
        plain->index[number] = index;
        plain->count++;
    }
    plain->is_present[number] = !plain->is_present[number];
}

TEST(the_map_matches_a_reference_model)
{
    struct plain *plain = hm_alloc(1, sizeof *plain);
    struct names_map map = {0};
    struct hm_random random;
    hm_random_init(&random, 7);
    /* Changes keys in ascending order, in descending order, and then randomly with many and with
     * few entries. */
    for (size_t i = 0; i < KEYS; i++) {
        change(&map, plain, i, i + 1);
    }
    compare(&map, plain, 0);
    for (size_t i = KEYS; i > 0; i -= 2) {
        change(&map, plain, i - 1, 1);
    }
    compare(&map, plain, 17);
    for (size_t round = 0; round < 60; round++) {
        size_t span = round % 2 ? KEYS : 100;
        for (size_t i = 0; i < 1000; i++) {
            change(&map, plain, hm_random_below(&random, span), 5000 + round * 1000 + i);
        }
        compare(&map, plain, hm_random_below(&random, KEYS));
    }
    for (size_t i = 0; i < KEYS; i++) {
        if (plain->is_present[i]) {
            change(&map, plain, i, 0);
        }
    }
    assert_int_equal(map.count, 0);
    assert_int_equal(map.text_bytes, 0);
    assert_int_equal(map.blocks_count, 0);
    names_map_fini(&map);
    hm_free(plain);
}

#define WORDS 4000u

struct word {
    uint8_t text[NAMES_TEXT_BYTES_MAX];
    size_t size;
    bool is_present;
    uint64_t index;
    uint64_t time_ms;
    char owner[8];
};

struct words {
    struct word items[WORDS]; /* in order */
    size_t count;
    size_t seen;
};

static struct hm_bytes text_of_word(const struct word *word)
{
    return (struct hm_bytes){word->text, word->size};
}

static int by_text(const void *a, const void *b)
{
    return hm_bytes_compare(text_of_word(a), text_of_word(b));
}

static void sort_words(struct words *words)
{
    qsort(words->items, WORDS, sizeof *words->items, by_text);
    for (size_t i = 0; i < WORDS; i++) {
        if (i == 0 || by_text(&words->items[words->count - 1], &words->items[i]) != 0) {
            words->items[words->count++] = words->items[i];
        }
    }
}

/* Generates similar words from a two-letter alphabet. Some have the maximum length, and many are
 * prefixes of others. */
static void make_words(struct words *words, struct hm_random *random)
{
    for (size_t i = 0; i < WORDS; i++) {
        struct word *word = &words->items[i];
        uint64_t max_length = i % 10 == 0 ? NAMES_TEXT_BYTES_MAX : 14;
        word->size = (size_t)hm_random_below(random, max_length) + 1;
        for (size_t at = 0; at < word->size; at++) {
            bool differs = at >= word->size - word->size % 14 && hm_random_below(random, 2);
            word->text[at] = differs ? 'z' : 'a';
        }
    }
    sort_words(words);
}

/* Generates dissimilar words of all lengths. */
static void make_long_words(struct words *words, struct hm_random *random)
{
    for (size_t i = 0; i < WORDS; i++) {
        struct word *word = &words->items[i];
        word->size = (size_t)hm_random_below(random, NAMES_TEXT_BYTES_MAX) + 1;
        for (size_t at = 0; at < word->size; at++) {
            word->text[at] = (uint8_t)('a' + hm_random_below(random, 26));
        }
    }
    sort_words(words);
}

static void assert_word(const struct word *word, const struct names_entry *entry)
{
    assert_true(hm_bytes_equal(names_name(entry), text_of_word(word)));
    assert_true(hm_bytes_equal(names_owner(entry), hm_bytes_of_text(word->owner)));
    assert_int_equal(entry->index, word->index);
    assert_int_equal(entry->time_ms, word->time_ms);
}

static bool visit_word(void *context, const struct names_entry *entry)
{
    struct words *words = context;
    while (!words->items[words->seen].is_present) {
        assert_true(++words->seen < words->count);
    }
    assert_word(&words->items[words->seen++], entry);
    return true;
}

static void toggle(struct names_map *map, struct word *word, struct hm_random *random)
{
    const struct names_entry *found = names_map_find(map, text_of_word(word));
    assert_int_equal(found != NULL, word->is_present);
    if (found) {
        assert_word(word, found);
        assert_true(names_map_erase(map, text_of_word(word)));
    } else {
        word->index = hm_random_u64(random) >> hm_random_below(random, 64);
        word->time_ms = hm_random_below(random, NAMES_TIME_MAX);
        snprintf(word->owner, sizeof word->owner, "o%d", (int)hm_random_below(random, 500));
        names_map_add(map, text_of_word(word), hm_bytes_of_text(word->owner), word->index,
                      word->time_ms);
    }
    word->is_present = !word->is_present;
}

static void check_words(void (*make)(struct words *words, struct hm_random *random))
{
    struct words *words = hm_alloc(1, sizeof *words);
    struct names_map map = {0};
    struct hm_random random;
    hm_random_init(&random, 23);
    make(words, &random);
    assert_true(words->count > 1000);
    for (size_t round = 0; round < 20; round++) {
        size_t span = round % 3 ? words->count : 200;
        for (size_t i = 0; i < 1500; i++) {
            toggle(&map, &words->items[hm_random_below(&random, span)], &random);
        }
        for (size_t i = 0; i < words->count; i++) {
            const struct word *word = &words->items[i];
            const struct names_entry *found = names_map_find(&map, text_of_word(word));
            assert_int_equal(found != NULL, word->is_present);
        }
        words->seen = 0;
        names_map_walk(&map, (struct hm_bytes){0}, visit_word, words);
        for (; words->seen < words->count; words->seen++) {
            assert_false(words->items[words->seen].is_present);
        }
    }
    names_map_fini(&map);
    hm_free(words);
}

TEST(similar_names_are_distinguished)
{
    check_words(make_words);
}

TEST(names_may_be_long)
{
    check_words(make_long_words);
}

/* An owner is stored once, however many names it has, and is freed with its last name. */
TEST(an_owner_is_stored_once)
{
    struct names_map map = {0};
    struct hm_random random;
    char key[32];
    char owner[32];
    hm_random_init(&random, 11);
    for (size_t i = 0; i < KEYS; i++) {
        snprintf(owner, sizeof owner, "owner-%zu", i % 50);
        names_map_add(&map, key_of(i, key), hm_bytes_of_text(owner), i + 1, UINT64_MAX);
    }
    assert_int_equal(map.text_bytes, KEYS * 6 + 10 * 7 + 40 * 8);
    size_t left = KEYS;
    for (size_t at = hm_random_below(&random, KEYS); left > 0; at = (at + 7) % KEYS) {
        const struct names_entry *entry = names_map_find(&map, key_of(at, key));
        snprintf(owner, sizeof owner, "owner-%zu", at % 50);
        assert_true(hm_bytes_equal(names_owner(entry), hm_bytes_of_text(owner)));
        assert_int_equal(entry->time_ms, NAMES_TIME_MAX);
        size_t bytes = map.text_bytes - 6 - (entry->owner->names == 1 ? strlen(owner) : 0);
        assert_in_range(entry->owner->names, 1, KEYS / 50);
        assert_true(names_map_erase(&map, key_of(at, key)));
        assert_int_equal(map.text_bytes, bytes);
        left--;
    }
    assert_int_equal(map.text_bytes, 0);
    assert_null(map.owners);
    names_map_fini(&map);
}

TEST(plain_text_is_recognized)
{
    static const char *const valid[] = {"",           "a",          "Größe", "\u0e01",
                                        "\U0001f41d", "\U0010ffff", " "};
    static const char *const bad[] = {
        "\x1f",     "a\n",          "\x7f",         "\xc2\x85",         "\x80",
        "\xc0\xaf", "\xe0\x80\xaf", "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xf8\x88",
        "\xc3",     "\xe2\x82",     "a\xff"};
    for (size_t i = 0; i < sizeof valid / sizeof *valid; i++) {
        assert_true(hm_utf8_is_plain(hm_bytes_of_text(valid[i])));
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_false(hm_utf8_is_plain(hm_bytes_of_text(bad[i])));
    }
    /* Names may contain bidirectional controls, after which a terminal would show the remaining
     * text reversed. */
    char text[] = "a\u202eb\u2066\u0e01";
    assert_true(hm_utf8_is_plain(hm_bytes_of_text(text)));
    hm_utf8_make_plain(text, strlen(text));
    assert_string_equal(text, "a???b???\u0e01");
}

/* ---- the state machine, in a replica ---- */

struct registry {
    struct names names;
    struct hm_machine machine;
    struct hm_replica replica;
    struct hm_outcome outcome;
};

static void open_registry(struct registry *registry)
{
    memset(registry, 0, sizeof *registry);
    registry->machine = names_machine;
    hm_replica_init(&registry->replica, &registry->machine, &registry->names);
}

static void close_registry(struct registry *registry)
{
    names_fini(&registry->names);
    hm_replica_fini(&registry->replica);
}

static struct hm_bytes text(const char *text)
{
    return hm_bytes_of_text(text);
}

static enum hm_status submit_bytes(struct registry *registry, uint64_t seq, struct hm_bytes request)
{
    struct hm_log_request entry = {
        .session = {{seq != 0}}, .seq = seq, .time_ms = 1000 + seq, .request = request};
    hm_replica_apply(&registry->replica, &entry, 0, &registry->outcome);
    return registry->outcome.status;
}

static enum hm_status submit(struct registry *registry, uint64_t seq,
                             const struct hm_message *message)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, message);
    enum hm_status status = submit_bytes(registry, seq, hm_buf_view(&bytes));
    hm_buf_fini(&bytes);
    return status;
}

static enum hm_status take(struct registry *registry, uint64_t seq, struct hm_bytes name,
                           const char *owner)
{
    return submit(
        registry, seq,
        &(struct hm_message){.kind = HM_MSG_names_register, .names_register = {name, text(owner)}});
}

static enum hm_status release(struct registry *registry, uint64_t seq, const char *name,
                              const char *owner)
{
    return submit(registry, seq,
                  &(struct hm_message){.kind = HM_MSG_names_release,
                                       .names_release = {text(name), text(owner)}});
}

static enum hm_status query(struct registry *registry, const struct hm_message *question)
{
    struct hm_buf bytes = {0};
    registry->outcome = (struct hm_outcome){.status = HM_OK};
    hm_message_encode(&bytes, question);
    names_machine.query(&registry->names, hm_buf_view(&bytes), &registry->outcome);
    hm_buf_fini(&bytes);
    return registry->outcome.status;
}

static enum hm_status check(struct registry *registry, const char *name)
{
    return query(registry,
                 &(struct hm_message){.kind = HM_MSG_names_check, .names_check = {text(name)}});
}

static void expect_owner(const struct registry *registry, const char *owner, uint64_t index)
{
    struct hm_arena arena = {0};
    struct hm_message message;
    assert_int_equal(
        hm_message_decode_only(registry->outcome.data, HM_MSG_names_holder, &arena, &message),
        HM_OK);
    assert_true(hm_bytes_equal(message.names_holder.item.owner, text(owner)));
    assert_int_equal(message.names_holder.item.index, index);
    hm_arena_fini(&arena);
}

TEST(a_name_has_one_owner)
{
    struct registry registry;
    open_registry(&registry);
    assert_int_equal(take(&registry, 0, text("db"), "alice"), HM_OK);
    assert_int_equal(registry.outcome.index, 1);
    assert_int_equal(take(&registry, 0, text("db"), "bob"), HM_NAME_TAKEN);
    expect_owner(&registry, "alice", 1);
    assert_int_equal(take(&registry, 0, text("db"), "alice"), HM_OK);
    assert_int_equal(registry.outcome.index, 1); /* the index of the original registration */
    assert_int_equal(take(&registry, 0, text("DB"), "bob"), HM_OK); /* names are case-sensitive */
    assert_int_equal(release(&registry, 0, "db", "bob"), HM_DENIED);
    expect_owner(&registry, "alice", 1);
    assert_int_equal(check(&registry, "db"), HM_OK);
    expect_owner(&registry, "alice", 1);
    assert_int_equal(release(&registry, 0, "db", "alice"), HM_OK);
    assert_int_equal(release(&registry, 0, "db", "alice"), HM_NOT_FOUND);
    assert_int_equal(check(&registry, "db"), HM_NOT_FOUND);
    assert_int_equal(take(&registry, 0, text("db"), "bob"), HM_OK);
    assert_int_equal(registry.outcome.index, 8);
    assert_int_equal(check(&registry, "db"), HM_OK);
    expect_owner(&registry, "bob", 8);
    close_registry(&registry);
}

TEST(a_retry_gets_the_original_outcome)
{
    struct registry registry;
    open_registry(&registry);
    assert_int_equal(take(&registry, 1, text("a"), "x"), HM_OK);
    assert_int_equal(take(&registry, 2, text("b"), "x"), HM_OK);
    assert_int_equal(take(&registry, 0, text("c"), "y"), HM_OK);
    assert_int_equal(take(&registry, 3, text("c"), "x"), HM_NAME_TAKEN);
    assert_int_equal(release(&registry, 4, "b", "x"), HM_OK);
    assert_int_equal(release(&registry, 5, "c", "x"), HM_DENIED);
    assert_int_equal(release(&registry, 6, "d", "x"), HM_NOT_FOUND);
    uint64_t entries = registry.replica.index;
    /* Retries the last request and earlier requests. Meanwhile, b has a new owner. */
    assert_int_equal(release(&registry, 6, "d", "x"), HM_NOT_FOUND);
    assert_int_equal(take(&registry, 0, text("b"), "y"), HM_OK);
    assert_int_equal(take(&registry, 1, text("a"), "x"), HM_OK);
    assert_int_equal(registry.outcome.index, 1);
    assert_int_equal(take(&registry, 2, text("b"), "x"), HM_OK); /* the original result */
    assert_int_equal(take(&registry, 3, text("c"), "x"), HM_NAME_TAKEN);
    expect_owner(&registry, "y", 3);
    assert_int_equal(release(&registry, 4, "b", "x"), HM_OK);
    assert_int_equal(release(&registry, 5, "c", "x"), HM_DENIED);
    assert_int_equal(check(&registry, "b"), HM_OK);
    expect_owner(&registry, "y", entries + 1);
    assert_int_equal(registry.replica.index, entries + 1);
    close_registry(&registry);
}

TEST(invalid_names_are_rejected)
{
    struct registry registry;
    char longest[256];
    memset(longest, 'n', sizeof longest);
    open_registry(&registry);
    assert_int_equal(take(&registry, 0, text(""), "o"), HM_BAD_ARGUMENT);
    assert_int_equal(take(&registry, 0, text("a"), ""), HM_BAD_ARGUMENT);
    assert_int_equal(take(&registry, 0, text("a\tb"), "o"), HM_BAD_ARGUMENT);
    assert_int_equal(take(&registry, 0, text("a"), "\xff"), HM_BAD_ARGUMENT);
    struct hm_bytes name = {(const uint8_t *)longest, 256};
    assert_int_equal(take(&registry, 0, name, "o"), HM_BAD_ARGUMENT);
    name.size = 255;
    assert_int_equal(take(&registry, 0, name, "o"), HM_OK);
    assert_int_equal(submit_bytes(&registry, 0, text("not a message")), HM_BAD_ARGUMENT);
    assert_int_equal(submit_bytes(&registry, 9, text("")), HM_BAD_ARGUMENT);
    assert_int_equal(submit_bytes(&registry, 9, text("")), HM_BAD_ARGUMENT);
    assert_int_equal(
        submit(&registry, 0,
               &(struct hm_message){.kind = HM_MSG_names_check, .names_check = {text("a")}}),
        HM_BAD_ARGUMENT);
    /* Retries a valid message that is not a names request. */
    for (int i = 0; i < 2; i++) {
        assert_int_equal(submit(&registry, 10, &(struct hm_message){.kind = HM_MSG_timeout_now}),
                         HM_BAD_ARGUMENT);
    }
    assert_int_equal(query(&registry, &(struct hm_message){.kind = HM_MSG_status_query}),
                     HM_BAD_ARGUMENT);
    assert_int_equal(registry.names.map.count, 1);
    /* Simulates a full registry. Existing names remain, and can be released. */
    registry.names.map.text_bytes += NAMES_BYTES_MAX;
    assert_int_equal(take(&registry, 0, text("a"), "o"), HM_FULL);
    assert_int_equal(take(&registry, 0, name, "o"), HM_OK);
    registry.names.map.text_bytes -= NAMES_BYTES_MAX;
    close_registry(&registry);
}

/* ---- pages ---- */

static uint32_t list(struct registry *registry, const char *prefix, const char *after,
                     uint32_t max_count, char first[16], char last[16], bool *end)
{
    struct hm_arena arena = {0};
    struct hm_message message;
    assert_int_equal(
        query(registry, &(struct hm_message){.kind = HM_MSG_names_list,
                                             .names_list = {text(prefix), text(after), max_count}}),
        HM_OK);
    assert_int_equal(
        hm_message_decode_only(registry->outcome.data, HM_MSG_names_page, &arena, &message), HM_OK);
    const struct hm_names_page *page = &message.names_page;
    if (page->items_count) {
        const struct hm_names_item *items = page->items;
        snprintf(first, 16, "%.*s", (int)items[0].name.size, (const char *)items[0].name.data);
        struct hm_bytes name = items[page->items_count - 1].name;
        snprintf(last, 16, "%.*s", (int)name.size, (const char *)name.data);
    }
    *end = page->last;
    hm_arena_fini(&arena);
    return page->items_count;
}

TEST(names_are_listed_in_pages)
{
    struct registry registry;
    char first[16];
    char last[16];
    char name[32];
    bool end;
    open_registry(&registry);
    assert_int_equal(list(&registry, "", "", 0, first, last, &end), 0);
    assert_true(end);
    for (size_t i = 0; i < 2500; i++) {
        assert_int_equal(take(&registry, 0, key_of(i * 7 % 2500, name), "o"), HM_OK);
    }
    assert_int_equal(take(&registry, 0, text("j"), "o"), HM_OK);
    assert_int_equal(take(&registry, 0, text("l"), "o"), HM_OK);
    assert_int_equal(list(&registry, "k", "", 0, first, last, &end), 1024);
    assert_string_equal(first, "k00000");
    assert_string_equal(last, "k01023");
    assert_false(end);
    assert_int_equal(list(&registry, "k", last, 0, first, last, &end), 1024);
    assert_int_equal(list(&registry, "k", last, 0, first, last, &end), 452);
    assert_string_equal(last, "k02499");
    assert_true(end);
    assert_int_equal(list(&registry, "k0001", "", 0, first, last, &end), 10);
    assert_string_equal(first, "k00010");
    assert_int_equal(list(&registry, "", "k02498", 2, first, last, &end), 2);
    assert_string_equal(first, "k02499");
    assert_string_equal(last, "l");
    assert_true(end);
    assert_int_equal(list(&registry, "m", "", 0, first, last, &end), 0);
    assert_true(end);
    close_registry(&registry);
}

/* ---- snapshots ---- */

TEST(a_snapshot_contains_the_whole_registry)
{
    struct registry one;
    struct registry two;
    struct hm_buf bytes = {0};
    struct hm_buf again = {0};
    char name[32];
    open_registry(&one);
    open_registry(&two);
    for (size_t i = 0; i < 500; i++) {
        assert_int_equal(take(&one, i + 1, key_of(i * 3 % 500, name), i % 2 ? "x" : "y"), HM_OK);
    }
    hm_replica_snapshot(&one.replica, true, &bytes);
    assert_int_equal(take(&two, 0, text("old"), "z"), HM_OK);
    assert_int_equal(hm_replica_install(&two.replica, hm_buf_view(&bytes)), HM_OK);
    hm_replica_snapshot(&two.replica, true, &again);
    assert_true(hm_bytes_equal(hm_buf_view(&bytes), hm_buf_view(&again)));
    assert_int_equal(check(&two, "old"), HM_NOT_FOUND);
    assert_int_equal(take(&two, 500, key_of(499 * 3 % 500, name), "x"), HM_OK); /* a retry */
    assert_int_equal(two.replica.index, 500);
    hm_buf_fini(&bytes);
    hm_buf_fini(&again);
    close_registry(&one);
    close_registry(&two);
}

TEST(bad_snapshots_change_nothing)
{
    struct registry registry;
    struct hm_random random;
    struct hm_buf bytes = {0};
    char name[32];
    hm_random_init(&random, 3);
    open_registry(&registry);
    for (size_t i = 0; i < 40; i++) {
        assert_int_equal(take(&registry, 0, key_of(i, name), i % 3 ? "owner" : "another"), HM_OK);
    }
    names_machine.snapshot(&registry.names, &bytes);
    struct hm_bytes intact = hm_buf_view(&bytes);
    for (size_t size = 0; size < intact.size; size++) {
        struct hm_bytes part = {intact.data, size};
        assert_int_equal(names_machine.install(&registry.names, part), HM_BAD_BYTES);
    }
    static const uint8_t twice[] = {2, 2, 0, 1, 'a', 0, 1, 'x', 1, 5, 0, 1, 'b', 0, 1, 'x', 2, 6};
    assert_int_equal(names_machine.install(&registry.names, (struct hm_bytes){twice, sizeof twice}),
                     HM_BAD_BYTES); /* the same owner is defined twice */
    assert_int_equal(registry.names.map.count, 40);
    for (size_t i = 0; i < 3000; i++) {
        size_t at = hm_random_below(&random, intact.size);
        uint8_t original_byte = bytes.data[at];
        bytes.data[at] = (uint8_t)hm_random_below(&random, 256);
        struct hm_buf copy = {0};
        if (names_machine.install(&registry.names, intact) == HM_OK) {
            names_machine.snapshot(&registry.names, &copy);
            assert_true(hm_bytes_equal(hm_buf_view(&copy), intact));
        }
        hm_buf_fini(&copy);
        bytes.data[at] = original_byte;
    }
    hm_buf_fini(&bytes);
    close_registry(&registry);
}

/* Registers free names and releases taken names, which also adds and removes most owners. */
static void change_some(struct registry *registry, struct hm_random *random, size_t count)
{
    char name[32];
    char owner[32];
    for (size_t i = 0; i < count; i++) {
        struct hm_bytes key = key_of(hm_random_below(random, 20000), name);
        if (check(registry, name) == HM_OK) {
            assert_true(names_map_erase(&registry->names.map, key));
        } else {
            snprintf(owner, sizeof owner, "o%u", (unsigned)hm_random_below(random, 5000));
            assert_int_equal(take(registry, 0, key, owner), HM_OK);
        }
    }
}

TEST(a_snapshot_in_pieces_reflects_its_start)
{
    struct registry registry;
    struct hm_random random;
    open_registry(&registry);
    hm_random_init(&random, 31);
    for (size_t round = 0; round < 40; round++) {
        struct hm_buf then = {0};
        struct hm_buf now = {0};
        struct hm_buf pieces = {0};
        size_t between = round % 4 * 300;
        change_some(&registry, &random, round < 2 ? round : 3000);
        names_machine.snapshot(&registry.names, &then);
        names_machine.snapshot_begin(&registry.names, &pieces);
        size_t before = pieces.size;
        do {
            assert_true(pieces.size - before < 20000);
            before = pieces.size;
            change_some(&registry, &random, between);
        } while (names_machine.snapshot_more(&registry.names, &pieces) && round % 10 != 9);
        bool is_aborted = round % 10 == 9;
        assert_int_equal(hm_bytes_equal(hm_buf_view(&then), hm_buf_view(&pieces)), !is_aborted);
        assert_int_equal(registry.names.map.past != NULL, is_aborted);
        names_machine.snapshot(&registry.names, &now);
        assert_int_equal(hm_bytes_equal(hm_buf_view(&then), hm_buf_view(&now)), between == 0);
        hm_buf_fini(&then);
        hm_buf_fini(&now);
        hm_buf_fini(&pieces);
    }
    /* The last snapshot is freed with the registry. */
    assert_int_equal(registry.names.map.past != NULL, true);
    close_registry(&registry);
}
