#include "ngx_hivemind/routing/headers/cache_control.h"

#include <string.h>
#include <strings.h>

static bool equals_ignoring_case(struct hm_bytes text, const char *word)
{
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t';
}

/* Removes and returns the next directive, or an empty text at the end. A quoted argument can
 * contain commas. */
static struct hm_bytes pop_directive(struct hm_bytes *value)
{
    size_t start = 0;
    while (start < value->size && (is_blank(value->data[start]) || value->data[start] == ',')) {
        start++;
    }
    size_t end = start;
    for (bool is_quoted = false; end < value->size && (is_quoted || value->data[end] != ',');
         end++) {
        if (value->data[end] == '"') {
            is_quoted = !is_quoted;
        } else if (is_quoted && value->data[end] == '\\' && end + 1 < value->size) {
            end++;
        }
    }
    if (start == end) {
        return (struct hm_bytes){};
    }
    const struct hm_bytes directive = {value->data + start, end - start};
    *value = (struct hm_bytes){value->data + end, value->size - end};
    return directive;
}

static bool has_name(struct hm_bytes directive, const char *name)
{
    struct hm_bytes own = {directive.data, 0};
    while (own.size < directive.size && own.data[own.size] != '=' &&
           !is_blank(own.data[own.size])) {
        own.size++;
    }
    return equals_ignoring_case(own, name);
}

static bool has_positive_argument(struct hm_bytes directive)
{
    const uint8_t *end = directive.data + directive.size;
    const uint8_t *next = memchr(directive.data, '=', directive.size);
    if (!next) {
        return false;
    }
    do {
        next++;
    } while (next < end && (*next == '"' || *next == '0'));
    return next < end && *next >= '1' && *next <= '9';
}

static bool names_shared_caches(struct hm_bytes directive)
{
    return has_name(directive, "public") || has_name(directive, "s-maxage");
}

/* With an argument, `private` and `no-cache` cover only the named headers. */
static bool forbids_reuse(struct hm_bytes directive)
{
    return !memchr(directive.data, '=', directive.size) &&
           (has_name(directive, "private") || has_name(directive, "no-cache") ||
            has_name(directive, "no-store"));
}

void hm_cache_control_add_terms(struct hm_bytes value, struct hm_cache_terms *terms)
{
    for (struct hm_bytes directive; (directive = pop_directive(&value)).size;) {
        terms->names_shared_caches |= names_shared_caches(directive);
        terms->has_lifetime |= has_name(directive, "max-age") && has_positive_argument(directive);
        terms->forbids_reuse |= forbids_reuse(directive);
    }
}

void hm_cache_control_append_browser_directives(struct hm_bytes value, struct hm_buf *out)
{
    for (struct hm_bytes directive; (directive = pop_directive(&value)).size;) {
        /* private="NAME" covers only one header. */
        if (!names_shared_caches(directive) && !has_name(directive, "private")) {
            hm_buf_append_text(out, ", ");
            hm_buf_append(out, directive.data, directive.size);
        }
    }
}

bool hm_cache_control_is_cdn_header(struct hm_bytes name)
{
    static const char targeted[] = "CDN-Cache-Control"; /* a vendor can prepend its own name */
    const size_t size = strlen(targeted);
    return equals_ignoring_case(name, "Surrogate-Control") ||
           (name.size >= size &&
            equals_ignoring_case((struct hm_bytes){name.data + name.size - size, size}, targeted));
}

static bool begins_with_public(struct hm_bytes value)
{
    return has_name(pop_directive(&value), "public");
}

static bool states_public(const struct hm_declared_route *route)
{
    return HM_FIND(route->options.headers, route->options.headers_count, header,
                   equals_ignoring_case(header->name, "Cache-Control") &&
                       begins_with_public(header->value));
}

bool hm_cache_control_is_stated_public(const struct hm_site_declaration *site, struct hm_bytes path)
{
    if (!HM_FIND(site->routes, site->routes_count, route, states_public(route))) {
        return false;
    }
    HM_AUTO_FREE uint8_t *buffer = hm_alloc(path.size + 1, 1);
    const struct hm_request_path parsed = hm_request_path_parse(path, buffer);
    if (parsed.has_dot_segment) {
        return false;
    }
    HM_EACH(site->routes, site->routes_count, route) {
        if (states_public(route) && hm_request_path_must_match(&parsed, route->prefix) &&
            !HM_FIND(site->routes, site->routes_count, other,
                     !hm_bytes_has_prefix(route->prefix, other->prefix) &&
                         hm_request_path_may_match(&parsed, other->prefix))) {
            return true;
        }
    }
    return false;
}
