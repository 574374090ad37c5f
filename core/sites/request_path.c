#include "core/sites/request_path.h"

#include "core/base/percent_encoding.h"
#include "core/base/search.h"
#include "core/service/tags/tags.h"

#include <locale.h>
#include <string.h>
#include <strings.h>
#include <wctype.h>

/* In a decoded path, stands for every separator that only some backends recognize. */
#define AMBIGUOUS_SEPARATOR '\\'
#define SCRIPT_SUFFIX       ".php"

/* ---- characters ---- */

/* Reads the character at `*offset`, and advances the offset. Like a lenient backend, accepts
 * overlong UTF-8, and reads other invalid bytes as Latin-1. */
static inline uint32_t read_character(struct hm_bytes text, size_t *offset)
{
    uint8_t first = text.data[(*offset)++];
    if (first < 0xc0) {
        return first;
    }
    size_t continuation_count = 3;
    if (first < 0xe0) {
        continuation_count = 1;
    } else if (first < 0xf0) {
        continuation_count = 2;
    }
    uint32_t character = first & (0x3fu >> continuation_count);
    for (size_t i = *offset; i < *offset + continuation_count; i++) {
        if (i == text.size || (text.data[i] & 0xc0) != 0x80) {
            return first;
        }
        character = character << 6 | (text.data[i] & 0x3fu);
    }
    *offset += continuation_count;
    return character;
}

/* Without the locale C.UTF-8, only ASCII letters are folded. */
static uint32_t fold_case(uint32_t character)
{
    static locale_t unicode;
    static bool is_initialized;
    if (character < 0x80) {
        return character >= 'A' && character <= 'Z' ? character | 0x20 : character;
    }
    if (!is_initialized) {
        is_initialized = true;
        unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    }
    return unicode ? towlower_l(towupper_l(character, unicode), unicode) : character;
}

/* Includes the characters that the URL parsers of Python and Node.js trim. */
static bool is_space(uint32_t character)
{
    return character == ' ' || character == 0x85 || character == 0xa0 || character == 0xfeff;
}

static bool is_separator(uint32_t character)
{
    return character == '/' || character == AMBIGUOUS_SEPARATOR;
}

static bool begins_parameters(uint32_t character)
{
    return character == ';' || character == '?' || character == '#' || character == '\0';
}

/* ---- parsing ---- */

/* Decodes until no %XX sequence remains, and removes control characters except NUL. */
static struct hm_bytes decode_path(struct hm_bytes text, uint8_t *buffer)
{
    size_t size = 0;
    for (size_t i = 0; i < text.size; i++) {
        int byte;
        buffer[size++] = text.data[i];
        while (size >= 3 && (byte = hm_percent_decode(buffer + size - 3, 3)) >= 0) {
            size -= 2;
            buffer[size - 1] = byte == '/' ? AMBIGUOUS_SEPARATOR : (uint8_t)byte;
        }
        if (buffer[size - 1] < ' ' && buffer[size - 1] != '\0') {
            size--;
        }
    }
    return (struct hm_bytes){buffer, size};
}

struct segment {
    struct hm_bytes name; /* without parameters, surrounding spaces and trailing dots */
    size_t dot_count;     /* the dots before the parameters */
    bool has_parameters;
    bool has_ambiguous_end; /* the separator after the segment is not a literal slash */
};

/* Reads the segment at `*offset`, and advances the offset past the next separator. */
static struct segment read_segment(struct hm_bytes decoded, size_t *offset)
{
    struct segment segment = {.name.data = decoded.data + *offset};
    while (*offset < decoded.size) {
        const uint8_t *start = decoded.data + *offset;
        uint32_t character = read_character(decoded, offset);
        const uint8_t *end = decoded.data + *offset;
        if (is_separator(character)) {
            segment.has_ambiguous_end = *start != '/';
            break;
        }
        if (segment.has_parameters || begins_parameters(character)) {
            segment.has_parameters = true;
        } else if (character == '.') {
            segment.dot_count++;
        } else if (!is_space(character)) {
            segment.name.size = (size_t)(end - segment.name.data);
        } else if (start == segment.name.data) {
            segment.name.data = end;
        }
    }
    return segment;
}

static size_t count_dots(struct hm_bytes text)
{
    return HM_SUM(text.data, text.size, byte, (size_t)(*byte == '.'));
}

struct hm_request_path hm_request_path_parse(struct hm_bytes text, uint8_t *buffer)
{
    struct hm_bytes decoded = decode_path(text, buffer);
    struct hm_request_path path = {.original = text,
                                   .segments.data = buffer,
                                   .may_have_host = decoded.size >= 2 && is_separator(buffer[1])};
    path.has_encoded_dot = decoded.size < text.size && count_dots(decoded) > count_dots(text);
    bool follows_slash = true; /* a literal slash has followed the last name */
    for (size_t offset = 0; offset < decoded.size;) {
        struct segment segment = read_segment(decoded, &offset);
        bool may_be_host = path.may_have_host && path.segments.size == 0 && segment.name.size;
        if (segment.name.size == 0) {
            path.has_dot_segment |= segment.dot_count == 1 || segment.dot_count == 2;
        } else if (!path.is_incomplete) {
            /* Overwrites only the part of `decoded` that has been read. */
            memmove(buffer + path.segments.size, segment.name.data, segment.name.size);
            path.segments.size += segment.name.size;
            buffer[path.segments.size++] = '/';
            if (follows_slash) {
                path.last_segment_size = 0;
            }
            path.last_segment_size += segment.name.size + 1;
            follows_slash = false;
        }
        follows_slash |= !segment.has_ambiguous_end;
        /* "/a;x%2Fb/c" is "/a/c" if parameters are removed first, and otherwise "/a/b/c". */
        path.is_incomplete |= segment.has_ambiguous_end && (segment.has_parameters || may_be_host);
    }
    return path;
}

/* ---- matching ---- */

/* Removes and returns the first segment. `segments` must not be empty. */
static struct hm_bytes pop_segment(struct hm_bytes *segments)
{
    const uint8_t *slash = memchr(segments->data, '/', segments->size);
    struct hm_bytes name = {segments->data, (size_t)(slash - segments->data)};
    *segments = (struct hm_bytes){slash + 1, segments->size - name.size - 1};
    return name;
}

static bool equals_ignoring_case(struct hm_bytes a, struct hm_bytes b)
{
    size_t offset_a = 0, offset_b = 0;
    while (offset_a < a.size && offset_b < b.size) {
        if (fold_case(read_character(a, &offset_a)) != fold_case(read_character(b, &offset_b))) {
            return false;
        }
    }
    return offset_a == a.size && offset_b == b.size;
}

static bool is_script_name(struct hm_bytes name)
{
    size_t size = strlen(SCRIPT_SUFFIX);
    return name.size >= size && name.data[name.size - size] == '.' &&
           strncasecmp((const char *)name.data + name.size - size, SCRIPT_SUFFIX, size) == 0;
}

/* Like pop_segment, but a script name also ends the segment: Symfony reads "/index.phpadmin" as
 * "/index.php/admin". */
static struct hm_bytes pop_segment_or_script(struct hm_bytes *segments)
{
    struct hm_bytes name = {segments->data, 0};
    while (name.data[name.size] != '/' && !is_script_name(name)) {
        name.size++;
    }
    size_t consumed = name.size + (name.data[name.size] == '/');
    *segments = (struct hm_bytes){segments->data + consumed, segments->size - consumed};
    return name;
}

/* Returns true if `name` is `stem`, a dot, and a suffix in which a backend sees no further dot. */
static bool has_stem(const struct hm_request_path *path, struct hm_bytes name, struct hm_bytes stem)
{
    for (const uint8_t *dot; (dot = memrchr(name.data, '.', name.size));) {
        name.size = (size_t)(dot - name.data);
        if (equals_ignoring_case(name, stem)) {
            return true;
        }
        if (!path->has_encoded_dot) {
            break;
        }
    }
    return false;
}

/* `segments` is the end of the segments of `path`. */
static bool match_segments(const struct hm_request_path *path, struct hm_bytes segments,
                           struct hm_bytes prefix)
{
    while (prefix.size && segments.size) {
        bool is_last = segments.size <= path->last_segment_size;
        struct hm_bytes name = pop_segment_or_script(&segments), prefix_rest = prefix;
        const struct hm_bytes wanted = pop_segment_or_script(&prefix_rest);
        if (equals_ignoring_case(name, wanted)) {
            prefix = prefix_rest;
            continue;
        }
        bool is_script = is_script_name(name);
        bool may_have_suffix =
            !path->ignores_suffix && prefix_rest.size == 0 && (is_last || is_script);
        if (may_have_suffix && has_stem(path, name, wanted)) {
            return true;
        }
        if (!is_script) {
            return false;
        }
    }
    return prefix.size == 0 || path->is_incomplete;
}

bool hm_request_path_may_match(const struct hm_request_path *path, struct hm_bytes prefix)
{
    uint8_t buffer[HM_TAG_BYTES_MAX + 1];
    if (prefix.size >= sizeof buffer) {
        return true; /* no valid route is this long; fail closed */
    }
    struct hm_bytes prefix_segments = hm_request_path_parse(prefix, buffer).segments;
    struct hm_bytes segments = path->segments;
    if (match_segments(path, segments, prefix_segments)) {
        return true;
    }
    if (!path->may_have_host || segments.size == 0) {
        return false;
    }
    (void)pop_segment(&segments);
    return match_segments(path, segments, prefix_segments);
}

bool hm_request_path_matches_by_suffix(const struct hm_request_path *path, struct hm_bytes prefix)
{
    struct hm_request_path plain = *path;
    plain.ignores_suffix = true;
    return memchr(path->segments.data, '.', path->segments.size) &&
           !hm_request_path_may_match(&plain, prefix) && hm_request_path_may_match(path, prefix);
}

static bool needs_escape(uint8_t byte)
{
    return byte >= 0x80 || strchr("\"<>^`{|}", byte) != NULL;
}

bool hm_request_path_must_match(const struct hm_request_path *path, struct hm_bytes prefix)
{
    struct hm_bytes text = path->original;
    size_t offset = 0;
    for (size_t i = 0; i < prefix.size; i++) {
        uint8_t byte = prefix.data[i];
        if (offset < text.size && text.data[offset] == byte) {
            offset++;
        } else if (hm_percent_decode(text.data + offset, text.size - offset) == byte &&
                   needs_escape(byte)) {
            offset += 3;
        } else {
            return false;
        }
    }
    return offset == text.size || text.data[offset] == '/';
}
