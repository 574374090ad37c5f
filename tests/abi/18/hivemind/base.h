/* General helpers for plugins: assertions, memory, arrays, text, names and addresses. The functions
 * are defined in the program that loads the plugin. They perform no I/O and keep no state, so any
 * thread may call them. The macros need GNU C, as gcc and clang implement it. */
#ifndef HIVEMIND_BASE_H
#define HIVEMIND_BASE_H

#include <hivemind/types.h>

#include <stdarg.h>
#include <stdio.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- assertions ----
 *
 * Assertions detect bugs and stay enabled in release builds. Never use them to validate a message,
 * a record or a file: every node that reads the input would crash, and again on every restart. */

/* Prints the failed assertion and its source location, then aborts. */
__attribute__((noreturn)) void hm_assert_failed(const char *condition, const char *file, int line);

#define HM_ASSERT(condition)                                  \
    do {                                                      \
        if (__builtin_expect(!(condition), 0)) {              \
            hm_assert_failed(#condition, __FILE__, __LINE__); \
        }                                                     \
    } while (0)

/* ---- memory ----
 *
 * Allocation never returns NULL: it aborts the process if memory is exhausted. */

/* Returns a copy of a string, to be freed with hm_free, or NULL if `text` is NULL. */
char *hm_copy_text(const char *text);
/* Allocates zeroed memory for `count` items of `size` bytes, to be freed with hm_free. */
void *hm_alloc(size_t count, size_t size);

/* Resizes an array, which may be NULL. New items are not zeroed. */
void *hm_resize(void *array, size_t count, size_t size);

/* Frees memory from hm_alloc or hm_resize. Accepts NULL. */
void hm_free(void *memory);

/* Closes a descriptor unless it is -1, and preserves `errno`. */
void hm_close(int fd);
/* Zeroes a secret in a way that the compiler cannot optimize away. */
void hm_wipe(void *memory, size_t size);

/* Declares a zeroed local struct, and calls TYPE_fini on any exit from the enclosing block. */
#define HM_LOCAL(type, name) struct type name __attribute__((cleanup(type##_fini))) = {0}

/* Prefix for the declaration of an initialized variable. Calls `function` with the variable's
 * address on any exit from the block, after the return value has been computed. */
#define HM_AUTO(function) __attribute__((cleanup(function)))
/* Variants of HM_AUTO that pass a pointer to hm_free, or a descriptor to hm_close. */
#define HM_AUTO_FREE  HM_AUTO(hm_free_variable)
#define HM_AUTO_CLOSE HM_AUTO(hm_close_variable)

static inline void hm_free_variable(void *pointer)
{
    hm_free(*(void **)pointer);
}

static inline void hm_close_variable(const int *fd)
{
    hm_close(*fd);
}

/* An arena holds many allocations that are freed together, such as the lists of a decoded message.
 * A zeroed struct is a valid empty arena. */
struct hm_arena {
    struct hm_arena_chunk *chunks; /* newest first */
    size_t used;                   /* bytes allocated from the newest chunk */
    size_t chunk_bytes;            /* size of new chunks; 0: a default of at most 4,096 */
};

/* Allocates zeroed memory, aligned for any type and valid until clear or fini. Aborts if out of
 * memory. */
void *hm_arena_alloc(struct hm_arena *arena, size_t count, size_t size);

/* Returns a NUL-terminated copy of `bytes`. */
struct hm_bytes hm_arena_copy(struct hm_arena *arena, struct hm_bytes bytes);
/* Returns a NUL-terminated copy of `size` bytes of text. */
char *hm_arena_text(struct hm_arena *arena, const char *text, size_t size);

/* Frees everything, but keeps one chunk for the next use. */
void hm_arena_clear(struct hm_arena *arena);

/* Frees everything and leaves a valid empty arena. */
void hm_arena_fini(struct hm_arena *arena);

/* ---- arrays ----
 *
 * A dynamic array is a pointer, initially NULL, and a count. Free it with hm_free. */

/* The number of items in a fixed-size array. */
#define HM_COUNT(array) (sizeof(array) / sizeof *(array))

/* Ensures capacity for one more item in an array of `count` items, initially NULL. The capacity
 * is a power of two derived from the count, so the caller need not store it. */
void *hm_grow(void *array, size_t count, size_t size);
/* Appends an item and yields it as an lvalue: `HM_APPEND(items, count) = item;`. */
#define HM_APPEND(array, count) \
    (*((array) = hm_grow(array, count, sizeof *(array)), &(array)[(count)++]))

/* Iterates over an array with the pointer `item`. The array must not be reallocated during the
 * loop. */
#define HM_EACH(array, count, item) \
    for (__typeof__(*(array)) *item = (array); item && item < (array) + (count); item++)

/* Evaluates to a pointer to the first item that satisfies `matches`, or NULL. `matches` is an
 * expression that uses the pointer `item`. */
#define HM_FIND(array, count, item, matches)                 \
    ({                                                       \
        __typeof__(*(array)) *found_ = NULL;                 \
        for (size_t i_ = 0; i_ < (count) && !found_; i_++) { \
            __typeof__(*(array)) *item = &(array)[i_];       \
            found_ = (matches) ? item : NULL;                \
        }                                                    \
        found_;                                              \
    })

/* Sums the expression `value`, which uses the pointer `item`, over an array. A condition gives
 * the number of matching items. */
#define HM_SUM(array, count, item, value)              \
    ({                                                 \
        size_t sum_ = 0;                               \
        for (size_t i_ = 0; i_ < (count); i_++) {      \
            __typeof__(*(array)) *item = &(array)[i_]; \
            sum_ += (size_t)(value);                   \
        }                                              \
        sum_;                                          \
    })

/* Removes a number of items at index `at`, shifts the later items, and decreases `count`. */
#define HM_REMOVE(array, count, at, removed) \
    ((count) -= (removed), hm_close_gap(array, count, at, removed, sizeof *(array)))
/* Helper for HM_REMOVE. `count` is the number of remaining items. */
void hm_close_gap(void *array, size_t count, size_t at, size_t removed, size_t size);

/* Filters an array in place, preserving the order. `is_retained` is an expression that uses the
 * pointer `item`. */
#define HM_FILTER(array, count, item, is_retained) \
    do {                                           \
        size_t kept_ = 0;                          \
        HM_EACH(array, count, item) {              \
            if (is_retained) {                     \
                (array)[kept_++] = *item;          \
            }                                      \
        }                                          \
        (count) = (__typeof__(count))kept_;        \
    } while (0)

/* Sorts an array like qsort, but also accepts an empty array that is NULL. */
#define HM_SORT(array, count, compare) hm_sort(array, count, sizeof *(array), compare)
void hm_sort(void *array, size_t count, size_t size, int (*compare)(const void *, const void *));

/* Binary search over `count` indexes. `is_before` is an expression that uses the index `at`, and
 * must be true for a prefix of the range. Evaluates to the first index for which it is false, or
 * `count`. */
#define HM_SEARCH(count, at, is_before)            \
    ({                                             \
        size_t low_ = 0;                           \
        size_t high_ = (count);                    \
        while (low_ < high_) {                     \
            size_t at = low_ + (high_ - low_) / 2; \
            if (is_before) {                       \
                low_ = at + 1;                     \
            } else {                               \
                high_ = at;                        \
            }                                      \
        }                                          \
        low_;                                      \
    })

/* The minimum and the maximum of two unsigned numbers. Each argument is evaluated once. */
#define hm_min(a, b) _Generic((a) + (b), uint64_t: hm_min_u64, default: hm_min_u32)(a, b)
#define hm_max(a, b) _Generic((a) + (b), uint64_t: hm_max_u64, default: hm_max_u32)(a, b)

static inline uint64_t hm_min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint32_t hm_min_u32(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

static inline uint64_t hm_max_u64(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static inline uint32_t hm_max_u32(uint32_t a, uint32_t b)
{
    return a > b ? a : b;
}

/* ---- bytes and text ---- */

/* Returns true if `bytes` starts with `prefix`. */
bool hm_bytes_has_prefix(struct hm_bytes bytes, struct hm_bytes prefix);
/* Compares lexicographically, like memcmp. A prefix sorts before the longer string. */
int hm_bytes_compare(struct hm_bytes a, struct hm_bytes b);
/* Sorts by hm_bytes_compare. */
void hm_bytes_sort(struct hm_bytes *items, size_t count);

/* Reserves capacity for `size` more bytes. Afterwards, buf->data is never NULL. */
void hm_buf_reserve(struct hm_buf *buf, size_t size);
/* Appends `size` bytes that the caller has to fill, and returns them. Never NULL, not even for no
 * bytes in an empty buffer. */
static inline uint8_t *hm_buf_extend(struct hm_buf *buf, size_t size)
{
    if (size > buf->capacity - buf->size || buf->data == NULL) {
        hm_buf_reserve(buf, size);
    }
    uint8_t *space = buf->data + buf->size;
    buf->size += size;
    return space;
}
/* Returns the content as a NUL-terminated string, valid until the buffer changes. */
static inline char *hm_buf_text(struct hm_buf *buf)
{
    *hm_buf_extend(buf, 1) = 0;
    buf->size--;
    return (char *)buf->data;
}
/* Expands to the two arguments of `%.*s` for a buffer or a view. */
#define HM_TEXT(bytes) (int)(bytes).size, (const char *)(bytes).data
/* Replaces the content with a copy of `bytes`, which must not point into the buffer. */
void hm_buf_set(struct hm_buf *buf, struct hm_bytes bytes);

/* Formats the variadic arguments that follow `format` into the array `text`. */
#define HM_FORMAT(text, format)                           \
    do {                                                  \
        va_list arguments;                                \
        va_start(arguments, format);                      \
        vsnprintf(text, sizeof(text), format, arguments); \
        va_end(arguments);                                \
    } while (0)

/* Removes a UTF-8 byte order mark from the content of a file. Returns NULL, or a static error
 * message if the file has the mark of UTF-16. */
const char *hm_text_skip_mark(struct hm_bytes *text);
/* Returns a static error message if the text has a no-break space, a typographic quote or an
 * invisible character, which text from a web page often contains. Otherwise returns NULL. */
const char *hm_text_find_lookalike(struct hm_bytes text);
/* Consumes the next line of `rest` and stores it, without the newline, in `line`. Returns false
 * at the end. */
bool hm_text_line(struct hm_bytes *rest, struct hm_bytes *line);
/* Consumes and returns the next word of `line`, or an empty view at the end. Words are separated
 * by spaces and tabs. */
struct hm_bytes hm_text_word(struct hm_bytes *line);
/* Like hm_text_word, but stores a name. Returns false if there is no word or the word is too
 * long. */
bool hm_text_name(struct hm_bytes *line, struct hm_name *out);
/* Returns true if `text` equals the string `expected`. */
bool hm_text_is(struct hm_bytes text, const char *expected);
/* Returns true if `domain` equals `zone` or is a subdomain of it. Both must be lowercase,
 * without a trailing dot. An empty zone matches nothing. */
bool hm_text_is_within(struct hm_bytes domain, struct hm_bytes zone);
/* Copies text into a buffer of `size` bytes, with a terminating NUL. Returns false, and leaves
 * `out` empty, if the text is too long. */
bool hm_text_copy(struct hm_bytes text, char *out, size_t size);

/* Returns true if the text is valid UTF-8 (RFC 3629: shortest forms, no surrogates, up to
 * U+10FFFF) without control characters (C0, DEL, C1). Empty text is valid. */
bool hm_utf8_is_plain(struct hm_bytes text);
/* Appends a JSON string (RFC 8259, section 7). Bytes above 0x7e become U+FFFD: names are ASCII. */
void hm_utf8_put_json(struct hm_buf *out, const void *text, size_t size);

/* Finds the word that a misspelled `word` probably means, for "did you mean". Returns `candidate`
 * if it is close enough to `word`, and closer than `best`, which may be NULL; else `best`. Call it
 * for all candidates in turn. */
const char *hm_text_best_match(const char *word, const char *best, const char *candidate);

/* Returns SipHash-2-4 (Aumasson, Bernstein 2012) with a key derived from `seed`. The value is the
 * same on all machines and in all releases. Not for security purposes. */
uint64_t hm_hash(uint64_t seed, struct hm_bytes bytes);
uint64_t hm_hash_id(uint64_t seed, const struct hm_id *id);

/* ---- names and addresses ---- */

#define HM_DOMAIN_MAX 253 /* length of a domain name, without the trailing dot */

/* Compares case-insensitively, as DNS does (RFC 4343). */
bool hm_name_equal_nocase(const struct hm_name *a, const struct hm_name *b);
struct hm_name hm_name_lower(const struct hm_name *name);
/* Returns true for a DNS label that may also contain inner underscores. Service and virtual host
 * names may, but host names may not. DNS itself allows any label (RFC 2181, section 11). */
bool hm_name_is_service(const struct hm_name *name);
/* Returns true for a domain name made of such labels, without a trailing dot. An all-digit last
 * label is rejected as a mistyped IPv4 address. */
bool hm_name_is_domain(struct hm_bytes name);

/* Compares the family and the IP address, but not the port. */
bool hm_addr_same_ip(const struct hm_addr *a, const struct hm_addr *b);
/* A qsort comparator for struct hm_addr. Compares the family and the IP address, but not the
 * port. */
int hm_addr_compare_ip(const void *left, const void *right);
/* The scope in which an address identifies one machine: none, loopback, link-local or routed. An
 * IPv6 address that embeds an IPv4 address (NAT64, 6to4) has the scope of the IPv4 address. */
enum hm_reach { HM_REACH_NONE, HM_REACH_MACHINE, HM_REACH_LINK, HM_REACH_ROUTED };
enum hm_reach hm_addr_reach(const struct hm_addr *addr);
/* Returns the number of used bytes in addr->ip: 4 for IPv4, 16 for IPv6, otherwise 0. */
size_t hm_addr_ip_bytes(const struct hm_addr *addr);

#define HM_TIME_TEXT_BYTES 64

/* Formats Unix milliseconds as 2026-01-31T23:59:59.250Z. Returns `text`. */
const char *hm_time_format(uint64_t wall_ms, char text[HM_TIME_TEXT_BYTES]);

/* Format an address, id or time for use as a function argument. The string is valid until the
 * end of the enclosing block. */
#define HM_ADDR_TEXT(addr)    hm_addr_format(addr, (char[HM_ADDR_TEXT_BYTES]){0})
#define HM_IP_TEXT(addr)      hm_addr_format_ip(addr, (char[HM_ADDR_TEXT_BYTES]){0})
#define HM_ID_TEXT(id)        hm_id_format(id, (char[HM_ID_TEXT_BYTES]){0})
#define HM_TIME_TEXT(wall_ms) hm_time_format(wall_ms, (char[HM_TIME_TEXT_BYTES]){0})

/* Geographic coordinates. */
struct hm_location {
    double latitude; /* in degrees */
    double longitude;
};

/* Parses a host's tag "location=59.33,18.06". Returns false if there is no such tag. */
bool hm_location_of_tags(const struct hm_name *tags, uint32_t count, struct hm_location *out);
/* Returns the great-circle distance in kilometres (haversine formula). */
double hm_location_distance_km(const struct hm_location *a, const struct hm_location *b);

#ifdef __cplusplus
}
#endif

#endif
