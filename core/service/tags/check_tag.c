#include "core/service/tags/check_tag.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const char *const kind_names[] = {
    [HM_CHECK_HTTP] = "",         [HM_CHECK_HTTPS] = "https", [HM_CHECK_TCP] = "tcp",
    [HM_CHECK_REPORTED] = "told", [HM_CHECK_NONE] = "none",   [HM_CHECK_GRPC] = "grpc",
};

static const struct {
    const char *key;
    size_t at;
} numbers[] = {
    {" every=", offsetof(struct hm_check_tag, every_ms)},
    {" timeout=", offsetof(struct hm_check_tag, timeout_ms)},
    {" fall=", offsetof(struct hm_check_tag, fall)},
    {" gone=", offsetof(struct hm_check_tag, gone_ms)},
    {" here=", offsetof(struct hm_check_tag, on_loopback)},
    {" tls=", offsetof(struct hm_check_tag, tls)},
};
/* The ID and the name come last, because both may contain spaces. */
#define ID " id="
/* The server name is stored at the start of the name field, as in " name=sni=HOST NAME". Release
 * 1.0 ignores a check with an unknown field, but reads this field as a display name. */
#define SERVER_NAME "sni="

#define HTTP_SCHEME  "http://"
#define HTTPS_SCHEME "https://"

static bool has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Parses `key` followed by a number, and advances `*text`. Returns false if they are not next. */
static bool read_number(const char **text, const char *key, uint32_t *out)
{
    char *end;
    size_t size = strlen(key);
    if (strncmp(*text, key, size) != 0 || (*text)[size] < '0' || (*text)[size] > '9') {
        return false;
    }
    unsigned long number = strtoul(*text + size, &end, 10);
    *out = number < UINT32_MAX ? (uint32_t)number : UINT32_MAX;
    *text = end;
    return true;
}

static void read_name_field(const char *text, struct hm_check_tag *out)
{
    if (has_prefix(text, SERVER_NAME)) {
        text += strlen(SERVER_NAME);
        size_t size = strcspn(text, " ");
        snprintf(out->server_name, sizeof out->server_name, "%.*s", (int)size, text);
        text += size + (text[size] == ' ');
    }
    snprintf(out->name, sizeof out->name, "%s", text);
}

static void write_name_field(const struct hm_check_tag *check, struct hm_buf *out)
{
    const char *separator = HM_CHECK_NAME;
    /* An empty server name escapes a display name that looks like a server name. */
    if (*check->server_name || has_prefix(check->name, SERVER_NAME)) {
        hm_buf_printf(out, HM_CHECK_NAME SERVER_NAME "%s", check->server_name);
        separator = " ";
    }
    if (*check->name && out->size + strlen(separator) + strlen(check->name) <= HM_TAG_BYTES_MAX) {
        hm_buf_printf(out, "%s%s", separator, check->name);
    }
}

bool hm_check_tag_read_value(const char *text, struct hm_check_tag *out)
{
    *out = (struct hm_check_tag){.kind = HM_CHECK_HTTP};
    for (size_t i = HM_CHECK_HTTPS; i < HM_COUNT(kind_names); i++) {
        if (has_prefix(text, kind_names[i])) {
            out->kind = (enum hm_check_kind)i;
            text += strlen(kind_names[i]);
            break;
        }
    }
    (void)read_number(&text, ":", &out->port);
    size_t size = *text == '/' ? strcspn(text, " ") : 0;
    bool path_fits_kind = out->kind == HM_CHECK_GRPC || (size > 0) == (out->kind <= HM_CHECK_HTTPS);
    if (size >= sizeof out->path || out->port > UINT16_MAX || !path_fits_kind) {
        return false;
    }
    memcpy(out->path, text, size);
    text += size;
    for (size_t i = 0; i < HM_COUNT(numbers); i++) {
        (void)read_number(&text, numbers[i].key, (uint32_t *)((char *)out + numbers[i].at));
    }
    const char *name = strstr(text, HM_CHECK_NAME);
    size = name ? (size_t)(name - text) : strlen(text);
    if (name) {
        read_name_field(name + strlen(HM_CHECK_NAME), out);
    }
    if (has_prefix(text, ID) && size - strlen(ID) < sizeof out->id) {
        memcpy(out->id, text + strlen(ID), size - strlen(ID));
        size = 0;
    }
    return size == 0;
}

static bool has_scheme(const char *text, const char *scheme)
{
    return strncasecmp(text, scheme, strlen(scheme)) == 0;
}

bool hm_check_is_url(const char *text)
{
    return has_scheme(text, HTTP_SCHEME) || has_scheme(text, HTTPS_SCHEME);
}

bool hm_check_tag_read_url(const char *url, struct hm_check_tag *out)
{
    HM_ASSERT(hm_check_is_url(url));
    bool uses_tls = has_scheme(url, HTTPS_SCHEME);
    const char *authority = url + strlen(uses_tls ? HTTPS_SCHEME : HTTP_SCHEME);
    const struct hm_bytes name = {(const uint8_t *)authority, strcspn(authority, ":/")};
    HM_LOCAL(hm_buf, value);
    hm_buf_append_text(&value, kind_names[uses_tls ? HM_CHECK_HTTPS : HM_CHECK_HTTP]);
    hm_buf_append_text(&value, authority + name.size);
    if (!hm_name_is_domain(name) || !hm_check_tag_read_value(hm_buf_text(&value), out)) {
        return false;
    }
    snprintf(out->server_name, sizeof out->server_name, "%.*s", HM_TEXT(name));
    return true;
}

static const char *get_tag_prefix(const struct hm_check_tag *check)
{
    return check->kind == HM_CHECK_GRPC || check->tls ? HM_GRPC_CHECK_TAG : HM_CHECK_TAG;
}

bool hm_check_tag_has_prefix(const char *tag)
{
    return has_prefix(tag, HM_CHECK_TAG) || has_prefix(tag, HM_GRPC_CHECK_TAG);
}

bool hm_check_tag_read(const char *tag, struct hm_check_tag *out)
{
    return hm_check_tag_has_prefix(tag) && hm_check_tag_read_value(strchr(tag, '=') + 1, out) &&
           has_prefix(tag, get_tag_prefix(out));
}

void hm_check_tag_write(const struct hm_check_tag *check, struct hm_buf *out)
{
    hm_buf_printf(out, "%s%s", get_tag_prefix(check), kind_names[check->kind]);
    if (check->port) {
        hm_buf_printf(out, ":%u", check->port);
    }
    hm_buf_append_text(out, check->path);
    for (size_t i = 0; i < HM_COUNT(numbers); i++) {
        uint32_t number = *(const uint32_t *)((const char *)check + numbers[i].at);
        if (number) {
            hm_buf_printf(out, "%s%u", numbers[i].key, number);
        }
    }
    if (*check->id) {
        hm_buf_printf(out, ID "%s", check->id);
    }
    write_name_field(check, out);
}

bool hm_check_tag_is_invalid(const char *tag)
{
    struct hm_check_tag check;
    return hm_check_tag_has_prefix(tag) && !hm_check_tag_read(tag, &check);
}

static bool has_tag(const struct hm_label *tags, uint32_t count, const char *wanted)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(tags, count, &at, tag);) {
        if (strcmp(tag, wanted) == 0) {
            return true;
        }
    }
    return false;
}

bool hm_check_tags_have_new_invalid(const struct hm_label *tags, uint32_t count,
                                    const struct hm_label *tolerated, uint32_t tolerated_count,
                                    struct hm_buf *why)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(tags, count, &at, tag);) {
        if (hm_check_tag_is_invalid(tag) && !has_tag(tolerated, tolerated_count, tag)) {
            hm_buf_printf(why,
                          "the tag '%s' is not a valid health check. Use a form such as "
                          "check=/health, check=https:8443/health, "
                          "check=tcp or hivemind.check=grpc, or remove the tag",
                          tag);
            return true;
        }
    }
    return false;
}

const char *hm_check_tcp_warning(uint32_t port)
{
    enum { MYSQL_PORT = 3306 };
    if (port != MYSQL_PORT) {
        return NULL;
    }
    return "MySQL and MariaDB block an address after 100 TCP checks, which also locks out the "
           "applications on this machine. Remove the TCP check, because the default check does not "
           "connect";
}
