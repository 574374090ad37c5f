#include "modules/extensions/consul/registration.h"

#include "core/conf/value.h"
#include "core/service/rule_tags.h"
#include "core/service/site_selection.h"
#include "modules/lib/output/show.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define TIME_MS_MAX (7u * 24 * 3600 * 1000)
/* Maximum length of a check ID, so that the whole check fits into a tag. */
#define CHECK_ID_MAX 150u
#define WEIGHT_MAX   655

json_t *hm_consul_body(struct hm_http_call *call)
{
    struct hm_buf *text = &call->request->body;
    json_error_t error;
    json_t *body = json_loadb(hm_buf_text(text), text->size, JSON_REJECT_DUPLICATES, &error);
    if (!body) {
        hm_http_refuse(call, 400, "invalid JSON in the request body: line %d, column %d: %s",
                       error.line, error.column, error.text);
    }
    return body;
}

__attribute__((format(printf, 3, 4))) static void
refuse(struct hm_consul_refusal *refusal, unsigned http_status, const char *format, ...)
{
    if (refusal->http_status == 0) { /* only the first error is reported */
        HM_FORMAT(refusal->text, format);
        refusal->http_status = http_status;
    }
}

static bool is_key(const char *text, const char *name)
{
    for (; *text; text++) {
        if (*text != '_' && (*name == '\0' || strncasecmp(text, name++, 1) != 0)) {
            return false;
        }
    }
    return *name == '\0';
}

json_t *hm_consul_field(const json_t *object, const char *name)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)object, key, value) {
        if (is_key(key, name) && !json_is_null(value)) {
            return value;
        }
    }
    return NULL;
}

const char *hm_consul_text(const json_t *object, const char *name,
                           struct hm_consul_refusal *refusal)
{
    const json_t *value = hm_consul_field(object, name);
    if (value && !json_is_string(value)) {
        refuse(refusal, 400, "%s must be a string", name);
    }
    return json_is_string(value) ? json_string_value(value) : "";
}

/* A field of this type; NULL: it is missing, or has another type, which is refused. */
static json_t *typed_field(const json_t *object, const char *name, json_type type,
                           struct hm_consul_refusal *refusal)
{
    json_t *value = hm_consul_field(object, name);
    if (value && json_typeof(value) != type) {
        refuse(refusal, 400, "%s must be %s", name, type == JSON_ARRAY ? "a list" : "an object");
        return NULL;
    }
    return value;
}

static void add_tag(struct hm_consul_registration *out, const char *text,
                    struct hm_consul_refusal *refusal)
{
    struct hm_announce *announce = &out->announce;
    HM_LOCAL(hm_buf, why);
    if (hm_tag_is_removed(hm_bytes_of_text(text), &why)) {
        refuse(refusal, 400, "%s", hm_buf_text(&why));
    } else if (!hm_tag_is_valid(hm_bytes_of_text(text))) {
        refuse(refusal, 400,
               "'%.80s'" HM_NO_TAG "; each Meta entry is stored as the tag meta.KEY=VALUE", text);
    } else if (!hm_tags_add(announce->tags, &announce->tags_count, text)) {
        refuse(refusal, 400,
               HM_TOO_MANY_TAGS "; the ID, checks and Meta entries also count as tags",
               HM_TAGS_MAX);
    }
}

static void read_id(const json_t *body, struct hm_consul_registration *out,
                    struct hm_consul_refusal *refusal)
{
    const char *id = hm_consul_text(body, "ID", refusal);
    const char *name = out->announce.service.text;
    char tag[HM_TAG_BYTES_MAX + 2];
    snprintf(out->id, sizeof out->id, "%s", *id ? id : name);
    snprintf(tag, sizeof tag, HM_HTTP_ID_TAG "%s", id);
    if (*id && strcmp(id, name) != 0) {
        add_tag(out, tag, refusal);
    }
}

static void read_tags(const json_t *body, struct hm_consul_registration *out,
                      struct hm_consul_refusal *refusal)
{
    const json_t *tags = typed_field(body, "Tags", JSON_ARRAY, refusal);
    json_t *meta = typed_field(body, "Meta", JSON_OBJECT, refusal);
    const char *key;
    json_t *value;
    for (size_t i = 0; i < json_array_size(tags); i++) {
        const char *text = json_string_value(json_array_get(tags, i));
        if (!text) {
            refuse(refusal, 400, "Tags must be a list of strings");
        } else if (*text) {
            add_tag(out, text, refusal);
        }
    }
    json_object_foreach(meta, key, value) {
        char tag[512];
        const char *text = json_string_value(value);
        snprintf(tag, sizeof tag, HM_CONSUL_META "%s=%s", key, text ? text : "");
        add_tag(out, tag, refusal);
    }
    /* The host refuses this, too, but only after the former service of the ID was withdrawn. */
    if (hm_tags_required_traits(out->announce.tags, out->announce.tags_count)) {
        refuse(refusal, 400,
               "the tag " HM_INTERNAL_TAG " needs a virtual host, which the Consul API cannot set; "
               "declare the site with an allowlist in the site file, and omit the tag");
    }
}

/* Returns true for the usual names of the loopback address, with or without a trailing dot. */
static bool is_loopback_name(const char *text)
{
    static const char *const names[] = {"localhost", "localhost.localdomain", "ip6-localhost"};
    size_t size = strlen(text);
    if (size > 0 && text[size - 1] == '.') {
        size--;
    }
    return HM_FIND(names, HM_COUNT(names), name,
                   strlen(*name) == size && strncasecmp(*name, text, size) == 0);
}

/* Returns true if `text` is an address of this machine, its host name, or its name in the cluster.
 */
static bool is_this_machine(struct hm_consul *consul, const char *text)
{
    return is_loopback_name(text) || hm_http_is_local_address(text) ||
           hm_machine_names_contain(&consul->names, text);
}

static bool read_flag(const json_t *body, const char *name, struct hm_consul_refusal *refusal)
{
    const json_t *value = hm_consul_field(body, name);
    if (value && !json_is_boolean(value)) {
        refuse(refusal, 400, "%s must be true or false", name);
    }
    return json_is_true(value);
}

/* Sets the server name if the check uses TLS. TLS never sends an IP address as the server name
 * (RFC 6066, section 3). Returns false if `text` is neither an address nor a domain name. */
static bool set_server_name(struct hm_check_tag *tag, const char *text)
{
    struct hm_bytes name = hm_bytes_of_text(text);
    struct hm_addr addr;
    bool uses_tls = tag->kind == HM_CHECK_HTTPS || tag->tls;
    if (!uses_tls || name.size == 0 || hm_addr_parse(text, 0, &addr)) {
        return true;
    }
    if (text[name.size - 1] == '.') {
        name.size--;
    }
    if (!hm_name_is_domain(name)) {
        return false;
    }
    snprintf(tag->server_name, sizeof tag->server_name, "%.*s", HM_TEXT(name));
    return true;
}

/* Reads where an HTTP or TCP check connects to: "https://HOST:PORT/PATH", "HOST:PORT". */
static void read_target(const char *text, struct hm_consul *consul, const struct hm_addr *service,
                        struct hm_check_tag *tag, struct hm_consul_refusal *refusal)
{
    struct hm_addr to;
    char host[256];
    const char *scheme = strstr(text, "://");
    const char *at = scheme ? scheme + 3 : text;
    size_t size = strcspn(at, "/?");
    const char *path = at + size;
    const char *port = memrchr(at, ':', size);
    if (!port || memchr(port, ']', (size_t)(at + size - port))) {
        port = at + size;
    }
    size_t bracket = *at == '[';
    snprintf(host, sizeof host, "%.*s", (int)((size_t)(port - at) - 2 * bracket), at + bracket);
    bool is_tls = strncasecmp(text, "https:", strlen("https:")) == 0;
    if (*port == ':') {
        tag->port = (uint32_t)strtoul(port + 1, NULL, 10);
    } else if (scheme) {
        tag->port = is_tls ? 443 : 80;
    }
    tag->on_loopback =
        is_loopback_name(host) || strncmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0;
    if (scheme) {
        tag->kind = is_tls ? HM_CHECK_HTTPS : HM_CHECK_HTTP;
        snprintf(tag->path, sizeof tag->path, "%s%s", *path == '/' ? "" : "/", path);
    }
    if (!tag->on_loopback) {
        (void)set_server_name(tag, host);
    }
    if (strlen(path) > 150 || strpbrk(path, " \t\r\n") || !tag->port || tag->port > UINT16_MAX) {
        refuse(refusal, 400,
               "invalid check address %.80s: use the form http://127.0.0.1:8080/health, with a "
               "path of at most 150 bytes, or 127.0.0.1:8080",
               text);
    } else if (!tag->on_loopback &&
               !(hm_addr_parse(host, 0, &to) && hm_addr_same_ip(&to, service)) &&
               !is_this_machine(consul, host) && !hm_machine_names_find_alias(host, &to)) {
        refuse(refusal, 400,
               "a check can connect only to this machine, and %.60s is not one of its addresses",
               host);
    }
}

/* Reads the target of a gRPC check: "HOST:PORT" or "HOST:PORT/SERVICE". */
static void read_grpc_target(const json_t *body, const char *text, struct hm_consul *consul,
                             const struct hm_addr *service, struct hm_check_tag *tag,
                             struct hm_consul_refusal *refusal)
{
    tag->tls = read_flag(body, "GRPCUseTLS", refusal);
    if (strstr(text, "://") || strchr(text, '?')) {
        refuse(refusal, 400,
               "invalid GRPC address %.80s: use the form 127.0.0.1:50051 or "
               "127.0.0.1:50051/SERVICE",
               text);
    }
    read_target(text, consul, service, tag, refusal);
    tag->kind = HM_CHECK_GRPC;
    snprintf(tag->path, sizeof tag->path, "%s", text + strcspn(text, "/"));
}

uint32_t hm_consul_time(const json_t *object, const char *name, struct hm_consul_refusal *refusal)
{
    const json_t *value = hm_consul_field(object, name);
    const char *text = json_is_number(value) ? "" : hm_consul_text(object, name, refusal);
    double number =
        json_number_value(value); /* nanoseconds, or seconds if below 1,000, as in Consul */
    uint64_t ms = (uint64_t)fmin(fmax(number < 1000 ? number * 1e3 : number / 1e6, 0), UINT32_MAX);
    if ((*text && !hm_duration_read(text, false, &ms)) || ms > TIME_MS_MAX) {
        refuse(refusal, 400, "%s must be a duration of at most one week, such as \"30s\"", name);
    }
    return (uint32_t)ms;
}

bool hm_consul_check_read(const json_t *body, struct hm_consul *consul,
                          const struct hm_addr *service, struct hm_consul_check *out,
                          struct hm_consul_refusal *refusal)
{
    static const char *const others[] = {
        "UDP",       "H2PING",       "Script",    "Args",   "DockerContainerID",
        "OSService", "AliasService", "AliasNode", "Header", "Body"};
    const char *id = hm_consul_text(body, "CheckID", refusal);
    if (!*id) {
        id = hm_consul_text(body, "ID", refusal);
    }
    const char *status = hm_consul_text(body, "Status", refusal);
    const char *http = hm_consul_text(body, "HTTP", refusal);
    const char *tcp = hm_consul_text(body, "TCP", refusal);
    const char *grpc = hm_consul_text(body, "GRPC", refusal);
    const char *method = hm_consul_text(body, "Method", refusal);
    *out = (struct hm_consul_check){.tag = {.kind = HM_CHECK_TCP}};
    struct hm_check_tag *tag = &out->tag;
    for (size_t i = 0; i < HM_COUNT(others); i++) {
        const json_t *field = hm_consul_field(body, others[i]);
        if (json_string_length(field) || json_array_size(field) || json_object_size(field)) {
            refuse(refusal, 501,
                   "%s is not supported in checks; use TTL, or HTTP, TCP or GRPC with an Interval",
                   others[i]);
        }
    }
    if (*http || *tcp) {
        tag->tls = !*http && read_flag(body, "TCPUseTLS", refusal);
        read_target(*http ? http : tcp, consul, service, tag, refusal);
    } else if (*grpc) {
        read_grpc_target(body, grpc, consul, service, tag, refusal);
    }
    if (*http || *tcp || *grpc) {
        if (!set_server_name(tag, hm_consul_text(body, "TLSServerName", refusal))) {
            refuse(refusal, 400, "TLSServerName must be a domain name, such as api.example.org");
        }
        if (tag->port == service->port) { /* probe the address that clients use */
            tag->port = 0;
            tag->on_loopback = 0;
        }
        tag->every_ms = hm_consul_time(body, "Interval", refusal);
        tag->timeout_ms = hm_consul_time(body, "Timeout", refusal);
        if (!tag->timeout_ms) {
            tag->timeout_ms = 10000; /* Consul's default */
        }
        json_int_t fall = json_integer_value(hm_consul_field(body, "FailuresBeforeCritical"));
        tag->fall = fall > 1 ? (uint32_t)hm_min((uint64_t)fall, UINT32_MAX) : 1;
    } else {
        tag->kind = HM_CHECK_REPORTED;
        tag->every_ms = hm_consul_time(body, "TTL", refusal);
    }
    if (!tag->every_ms) {
        refuse(refusal, 400,
               "a check requires a TTL, or HTTP, TCP or GRPC with an Interval such as \"10s\"");
    } else if (*method && strcasecmp(method, "GET") != 0) {
        refuse(refusal, 501, "HTTP checks support only GET, not %.20s", method);
    } else if (strlen(id) > CHECK_ID_MAX) {
        refuse(refusal, 400, "a check ID must be at most %u bytes long", CHECK_ID_MAX);
    } else if (strstr(id, HM_CHECK_NAME)) {
        refuse(refusal, 400, "a check ID must not contain \"" HM_CHECK_NAME "\"");
    }
    tag->gone_ms = hm_consul_time(body, "DeregisterCriticalServiceAfter", refusal);
    snprintf(tag->id, sizeof tag->id, "%s", id);
    snprintf(tag->name, sizeof tag->name, "%s", hm_consul_text(body, "Name", refusal));
    if (!*status) {
        out->initial_status = HM_CONSUL_REPORTS_NOTHING;
    } else if (strcmp(status, "critical") == 0) {
        out->initial_status = HM_CONSUL_REPORTS_FAILING;
    } else {
        out->initial_status = HM_CONSUL_REPORTS_PASSING;
    }
    return refusal->http_status == 0;
}

static void add_check(const json_t *body, struct hm_consul *consul,
                      struct hm_consul_registration *out, bool is_one,
                      struct hm_consul_refusal *refusal)
{
    struct hm_consul_check *check = &out->checks[out->checks_count];
    HM_LOCAL(hm_buf, tag);
    if (out->checks_count == HM_CONSUL_CHECKS_MAX) {
        refuse(refusal, 400, "a service can have at most %u checks", HM_CONSUL_CHECKS_MAX);
        return;
    }
    if (hm_consul_check_read(body, consul, &out->instance.addr, check, refusal)) {
        out->checks_count++;
        if (!*check->tag.id && !is_one) {
            char id[sizeof check->tag.id];
            snprintf(id, sizeof id, HM_CONSUL_CHECK_PREFIX "%.200s:%u", out->id, out->checks_count);
            memcpy(check->tag.id, id, sizeof id);
        }
        hm_check_tag_write(&check->tag, &tag);
        add_tag(out, hm_buf_text(&tag), refusal);
    }
}

static void read_numbers(const json_t *body, struct hm_consul_registration *out,
                         struct hm_consul_refusal *refusal)
{
    const json_t *port = hm_consul_field(body, "Port");
    json_int_t weight =
        json_integer_value(hm_consul_field(hm_consul_field(body, "Weights"), "Passing"));
    if (!json_is_integer(port) || json_integer_value(port) < 1 ||
        json_integer_value(port) > UINT16_MAX) {
        refuse(refusal, 400, "Port must be a number from 1 to 65535");
        return;
    }
    out->announce.port = (uint16_t)json_integer_value(port);
    if (weight > WEIGHT_MAX) {
        weight = WEIGHT_MAX;
    }
    out->announce.weight = (uint16_t)(weight > 0 ? weight * HM_SHOW_WEIGHT_UNIT : 0);
}

/* Reads where others reach the service. It becomes a tag unless that is the node's address, which
 * may change. */
static void read_address(const json_t *body, struct hm_consul *consul,
                         struct hm_consul_registration *out, struct hm_consul_refusal *refusal)
{
    const char *text = hm_consul_text(body, "Address", refusal);
    char tag[sizeof HM_ADDRESS_TAG + HM_ADDR_TEXT_BYTES] = HM_ADDRESS_TAG;
    struct hm_addr addr = {0};
    if (*text && !hm_addr_parse(text, 0, &addr) && !is_this_machine(consul, text) &&
        !hm_machine_names_find_alias(text, &addr)) {
        refuse(refusal, 501, "Address %.60s is neither an IP address nor a name of this machine",
               text);
    }
    if (!hm_addr_is_wildcard(&addr) && !hm_addr_is_loopback(&addr) &&
        !hm_addr_same_ip(&addr, &consul->address)) {
        hm_addr_format_ip(&addr, tag + strlen(tag));
        add_tag(out, tag, refusal);
    } else {
        addr = (struct hm_addr){0};
    }
    addr.port = out->announce.port;
    out->instance = (struct hm_instance_view){.service = out->announce.service, .addr = addr};
}

bool hm_consul_registration_read(const json_t *body, struct hm_consul *consul,
                                 struct hm_arena *arena, struct hm_consul_registration *out,
                                 struct hm_consul_refusal *refusal)
{
    const char *name = hm_consul_text(body, "Name", refusal);
    const json_t *check = typed_field(body, "Check", JSON_OBJECT, refusal);
    const json_t *checks = typed_field(body, "Checks", JSON_ARRAY, refusal);
    *out = (struct hm_consul_registration){.announce = {.timeout_ms = HM_HTTP_WAIT_MS}};
    out->announce.tags = hm_arena_alloc(arena, HM_TAGS_MAX, sizeof *out->announce.tags);
    if (!json_is_object(body)) {
        refuse(
            refusal, 400,
            "the request body must be a JSON object, such as {\"Name\": \"web\", \"Port\": 8080}");
    } else if (!*name || !hm_name_set(&out->announce.service, name, strlen(name)) ||
               !hm_name_is_service(&out->announce.service)) {
        refuse(refusal, 400,
               "Name is missing or invalid: use at most 63 letters, digits, inner hyphens and "
               "underscores");
    }
    if (*hm_consul_text(body, "Kind", refusal) || hm_consul_field(body, "Connect") ||
        hm_consul_field(body, "Proxy")) {
        refuse(refusal, 501,
               "service mesh features are not supported; remove Kind, Connect and Proxy");
    }
    read_numbers(body, out, refusal);
    read_address(body, consul, out, refusal);
    read_id(body, out, refusal);
    read_tags(body, out, refusal);
    if (json_object_size(check)) { /* some clients send an empty object */
        add_check(check, consul, out, json_array_size(checks) == 0, refusal);
    }
    for (size_t i = 0; i < json_array_size(checks); i++) {
        add_check(json_array_get(checks, i), consul, out,
                  json_array_size(checks) == 1 && !json_object_size(check), refusal);
    }
    return refusal->http_status == 0;
}
