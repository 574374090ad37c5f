#include "dns_processor/settings/zone_settings.h"

#include "core/base/memory.h"
#include "core/base/search.h"
#include "core/conf/error_list.h"
#include "dns_processor/answers/service_records.h"
#include "dns_processor/answers/tag_filter.h"
#include "dns_processor/plugins.h"
#include "dns_processor/records/rdata_parser.h"
#include "dns_processor/records/record_text.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/records/zone_content.h"
#include "dns_processor/settings/zone_options.h"
#include "dns_processor/settings/zone_timers.h"

#include <string.h>

/* Limit for the names with `records` in a zone's configuration, which are committed in one
 * write. */
#define HM_DNS_FILE_NAMES_MAX 50u

/* Limit on the reverse zones of one zone, because adding a name searches all of them. */
#define REVERSE_MAX 256u

/* ---- from the configuration ---- */

static const char *const none_healthy_keywords[] = {"all", "nodata", NULL};
static const char *const compat_keywords[] = {"consul", NULL};

static const char *const source_keywords[] = {"cluster", "records", NULL};
static const struct hm_conf_key source_keys[] = {
#define PLUGIN_SOURCE_KEY(...) {__VA_ARGS__},
#include "dns_processor/plugin_rows.def"
};
static const struct hm_conf_schema source_schema = {
    .keys = source_keys,
    .count = HM_COUNT(source_keys),
    .help =
        "A source other than `cluster` and `records`. `{file: /etc/hivemind/corp.zone}` loads a "
        "zone file of up to 4 MiB, which is committed with the zone's other settings. `{secondary: "
        "{from: [10.0.0.1]}}` transfers the zone from a primary, and must be the only source.",
};

static const struct hm_conf_key zone_keys[] = {
    {"name", HM_CONF_TEXT, /* not limited to host names: _msdcs.corp.example is valid */
     .required = true, .help = "name of the zone, such as `corp.internal`"},
    {"nameservers", HM_CONF_IP, HM_CONF_LISTS, .names = HM_CONF_DOMAIN,
     .absent = "up to 13 live DNS nodes that configure the zone, at their listen addresses",
     .help =
         "the zone's nameservers and their addresses, with the primary first. A name without a dot "
         "is relative to the zone. Other names are fully qualified and may be outside the zone"},
    {"ttl", HM_CONF_MAP, .child = &hm_dns_ttl_schema, .help = "TTLs of the generated records"},
    {"soa", HM_CONF_MAP, .child = &hm_dns_soa_schema,
     .help = "contact address and timers of the SOA record"},
    {"reverse", HM_CONF_PREFIX, HM_CONF_LIST,
     .help =
         "networks for which PTR records are generated, pointing to the host names in this zone"},
    {"max_answers", HM_CONF_INTEGER, .min = 1, .max = HM_DNS_ANSWERS_MAX,
     .fallback = HM_AS_TEXT(HM_DNS_ANSWERS), .unit = "addresses",
     .help = "maximum number of addresses in one answer; successive answers rotate through all "
             "addresses"},
    {"none_healthy", HM_CONF_CHOICE, .choices = none_healthy_keywords, .fallback = "all",
     .help = "what to answer when no instance of a service is healthy"},
    {"sources", HM_CONF_CHOICE, HM_CONF_LIST, .choices = source_keywords, .child = &source_schema,
     .absent = "cluster, records",
     .help = "where the zone's records come from: the cluster's services, hosts and virtual hosts; "
             "static records; a zone file; or a primary server. If several sources have records "
             "with the same name and type, the first source takes precedence"},
    {"show", HM_CONF_MAP, .child = &hm_dns_show_schema, .absent = "all",
     .help = "which services, hosts and virtual hosts the zone publishes"},
    {"host_names", HM_CONF_FLAG, .fallback = "yes",
     .help = "also publish each host as HOST.ZONE, in addition to HOST.host.ZONE, unless a "
             "service, virtual host or static record has that name"},
    {"records", HM_CONF_TEXT, HM_CONF_LIST,
     .help = "static records for up to 50 names, such as `mail 3600 MX 10 mx1`; use `hivemind dns "
             "add` for more"},
    {"records_from", HM_CONF_LABEL, HM_CONF_LIST, .absent = HM_DNS_FEDERATION_ROLE,
     .help = "roles that may override the addresses of any name in the zone, in order of "
             "precedence; `[]` allows no role"},
#define PLUGIN_ZONE_KEY(...) {__VA_ARGS__},
#include "dns_processor/plugin_rows.def"
    {"compat", HM_CONF_CHOICE, .choices = compat_keywords, .absent = "no Consul names",
     .help = "also serve Consul-style names, such as `web.service.consul`; takes effect when all "
             "DNS servers of the zone have this setting"},
};
const struct hm_conf_schema hm_dns_zone_schema = {zone_keys, HM_COUNT(zone_keys),
                                                  "A zone that this node serves."};

/* Converts a name to its canonical text. */
static struct hm_bytes canonicalize_name(struct hm_arena *arena, const struct hm_dns_name *name)
{
    return hm_arena_copy(arena, hm_bytes_of_text(HM_DNS_NAME_TEXT(name)));
}

static bool parse_name(const struct hm_conf_node *node, const char *text, const char *what,
                       const struct hm_dns_name *origin, struct hm_dns_name *out,
                       struct hm_conf_errors *errors)
{
    enum hm_status status =
        origin ? hm_dns_name_parse_in(text, origin, out) : hm_dns_name_parse(text, out);
    if (status != HM_OK) {
        hm_conf_error(errors, &node->origin, "%s '%s' is not a domain name such as corp.internal",
                      what, text);
    }
    return status == HM_OK;
}

/* Returns true for a valid zone name. Labels may contain '_' and '/', as in _msdcs.corp.example
 * and 0/25.2.0.192.in-addr.arpa (RFC 2317). Rejects likely mistakes: IP addresses, wildcards,
 * spaces and other punctuation. */
static bool names_zone(const struct hm_dns_name *name)
{
    bool digits = true; /* the last label is all digits */
    for (const uint8_t *label = name->wire; *label; label += 1 + *label) {
        digits = true;
        for (size_t i = 1; i <= *label; i++) {
            bool digit = label[i] >= '0' && label[i] <= '9';
            if (!digit && !(label[i] >= 'a' && label[i] <= 'z') && !memchr("-_/", label[i], 3)) {
                return false;
            }
            digits = digits && digit;
        }
    }
    return !digits;
}

static void read_addresses(const struct hm_conf_node *list, struct hm_arena *arena,
                           struct hm_zone_nameserver *out, struct hm_conf_errors *errors)
{
    out->addresses = hm_arena_alloc(arena, list->count, sizeof *out->addresses);
    for (const struct hm_conf_node *at = list->first; at; at = at->next) {
        if (out->addresses_count == HM_ZONE_ADDRESSES_MAX) {
            hm_conf_error(errors, &at->origin,
                          "more than %u addresses for one nameserver: remove the excess entries",
                          HM_ZONE_ADDRESSES_MAX);
            return;
        }
        if (!hm_addr_is_unicast(&at->addr)) {
            hm_conf_error(errors, &at->origin,
                          "nameservers: %s is not a unicast address: use the address of a DNS "
                          "node, or remove the entry",
                          HM_IP_TEXT(&at->addr));
            continue;
        }
        out->addresses[out->addresses_count++] = at->addr;
    }
}

static void read_nameservers(const struct hm_conf_node *zone, const struct hm_dns_name *origin,
                             struct hm_arena *arena, struct hm_zone_settings *out,
                             struct hm_conf_errors *errors)
{
    const struct hm_conf_node *table = hm_conf_get(zone, "nameservers");
    out->nameservers = hm_arena_alloc(arena, table->count, sizeof *out->nameservers);
    for (const struct hm_conf_node *at = table->first; at; at = at->next) {
        struct hm_dns_name name;
        if (out->nameservers_count == HM_ZONE_NAMESERVERS_MAX) {
            hm_conf_error(errors, &at->origin,
                          "more than %u nameservers: remove the excess entries",
                          HM_ZONE_NAMESERVERS_MAX);
            return;
        }
        /* A name with a dot is fully qualified and may be outside the zone. */
        if (parse_name(at, at->name, "nameserver", strchr(at->name, '.') ? NULL : origin, &name,
                       errors)) {
            struct hm_zone_nameserver *server = &out->nameservers[out->nameservers_count++];
            server->name = canonicalize_name(arena, &name);
            read_addresses(at, arena, server, errors);
        }
    }
}

static int compare_prefixes(const void *left, const void *right)
{
    const struct hm_zone_prefix *a = left;
    const struct hm_zone_prefix *b = right;
    int order = hm_addr_compare_ip(&a->addr, &b->addr);
    return order ? order : (int)a->bits - (int)b->bits;
}

static void read_reverse(const struct hm_conf_node *zone, struct hm_arena *arena,
                         struct hm_zone_settings *out, struct hm_conf_errors *errors)
{
    const struct hm_conf_node *list = hm_conf_get(zone, "reverse");
    size_t zones = 0;
    out->reverse = hm_arena_alloc(arena, list->count, sizeof *out->reverse);
    for (const struct hm_conf_node *at = list->first; at; at = at->next) {
        if (out->reverse_count == HM_ZONE_PREFIXES_MAX) {
            hm_conf_error(errors, &at->origin, "more than %u prefixes: remove the excess entries",
                          HM_ZONE_PREFIXES_MAX);
            return;
        }
        if (at->integer < 1) {
            hm_conf_error(
                errors, &at->origin,
                "a reverse zone cannot cover all addresses: use a prefix length of at least 1");
            continue;
        }
        zones += hm_dns_prefix_zones(&at->addr, (unsigned)at->integer);
        if (zones > REVERSE_MAX) {
            hm_conf_error(errors, &at->origin,
                          "these prefixes need more than %u reverse zones: use prefix lengths on a "
                          "label boundary, such as /8, /16 or /24",
                          REVERSE_MAX);
            return;
        }
        out->reverse[out->reverse_count++] =
            (struct hm_zone_prefix){.addr = at->addr, .bits = (uint8_t)at->integer};
    }
    HM_SORT(out->reverse, out->reverse_count, compare_prefixes);
}

/* Reads the domains for virtual hosts, sorted and without duplicates. Without the setting it is the
 * zone itself. */
static void read_vhosts_allow(const struct hm_conf_node *section, struct hm_bytes zone,
                              struct hm_arena *arena, struct hm_zone_settings *out,
                              struct hm_conf_errors *errors)
{
    const struct hm_conf_node *list = hm_conf_get(section, "vhosts_allow");
    out->vhosts_allow = hm_arena_alloc(arena, list->count + 1, sizeof *out->vhosts_allow);
    uint32_t count = 0;
    for (const struct hm_conf_node *at = list->first; at; at = at->next) {
        struct hm_dns_name name;
        if (count == HM_ZONE_VHOSTS_ALLOW_MAX) {
            hm_conf_error(errors, &at->origin, "more than %u domains: remove the excess entries",
                          HM_ZONE_VHOSTS_ALLOW_MAX);
            break;
        }
        if (parse_name(at, at->text, "vhosts_allow:", NULL, &name, errors)) {
            out->vhosts_allow[count++] = canonicalize_name(arena, &name);
        }
    }
    if (list->count == 0) {
        out->vhosts_allow[count++] = zone;
    }
    out->vhosts_allow_count = (uint32_t)hm_bytes_sort_unique(out->vhosts_allow, count);
}

/* ---- records in the configuration ---- */

static void add_file_item(struct hm_dns_zone_settings *out, const char *scope, struct hm_bytes tail,
                          struct hm_bytes value)
{
    out->parts[out->part_count++] = (struct hm_dns_file_item){scope, tail, value};
}

static void read_options(const struct hm_conf_node *zone, struct hm_arena *arena,
                         struct hm_dns_zone_settings *out, struct hm_conf_errors *errors)
{
    for (const struct hm_dns_option *option = hm_dns_options; option->name; option++) {
        HM_LOCAL(hm_buf, value);
        if (option->read) {
            option->read(zone, &value, errors);
        }
        if (value.size) {
            add_file_item(out, HM_DNS_SCOPE_OPTIONS, hm_bytes_of_text(option->name),
                          hm_arena_copy(arena, hm_buf_view(&value)));
        }
    }
}

/* Takes the first word of a line. */
static const char *next_word(char **line)
{
    char *word = *line + strspn(*line, " \t");
    char *end = word + strcspn(word, " \t");
    *line = end + (*end != '\0');
    *end = '\0';
    return word;
}

/* Parses a line "NAME TTL TYPE DATA". On failure, returns false with the reason in `error`. */
static bool read_line(char *line, const char *zone, const struct hm_dns_name *origin,
                      struct hm_dns_file_record *out, struct hm_buf *rdata, struct hm_buf *error)
{
    const char *text = next_word(&line);
    const char *ttl_text = next_word(&line);
    const char *type_text = next_word(&line);
    if (hm_text_find_lookalike(hm_bytes_of_text(text)) ||
        hm_dns_name_parse_in(text, origin, &out->name) != HM_OK ||
        hm_dns_name_labels_before(&out->name, origin) < 0) {
        hm_buf_printf(error, "'%s' is not a name in the zone", text);
    } else if (!hm_dns_static_read_ttl(ttl_text, &out->ttl)) {
        hm_buf_printf(error, "invalid TTL '%s': expected up to one week, such as 3600 or 1h",
                      ttl_text);
    } else if (hm_dns_text_type(type_text, &out->type, error) == HM_OK &&
               hm_dns_text_read(zone, type_text, line, rdata, error) == HM_OK &&
               !hm_dns_static_check(out->type, rdata->data, rdata->size)) {
        hm_buf_printf(error, "%s records are not allowed here", type_text);
    }
    out->rdata = hm_buf_view(rdata);
    return error->size == 0;
}

static void read_records(const struct hm_conf_node *zone, const struct hm_dns_name *origin,
                         struct hm_arena *arena, struct hm_dns_zone_settings *out,
                         struct hm_conf_errors *errors)
{
    const struct hm_conf_node *list = hm_conf_get(zone, "records");
    HM_AUTO(hm_dns_content_fini)
    struct hm_dns_content content = {.zone = *origin, .accepts_all = true};
    HM_LOCAL(hm_conf_errors, left_out);
    /* At startup, skip invalid records: an earlier release may have accepted them. */
    struct hm_conf_errors *found = hm_conf_is_starting(errors) ? &left_out : errors;
    size_t errors_before = found->count + found->dropped;
    for (const struct hm_conf_node *at = list->first; at; at = at->next) {
        struct hm_dns_file_record record = {.at = at->origin};
        HM_LOCAL(hm_buf, rdata);
        HM_LOCAL(hm_buf, error);
        if (read_line((char *)(uintptr_t)hm_arena_copy(arena, hm_bytes_of_text(at->text)).data,
                      out->name, origin, &record, &rdata, &error)) {
            hm_dns_content_add_record(&content, &record, found);
        } else {
            hm_conf_error(found, &at->origin, "records: %.*s; the format is NAME TTL TYPE DATA",
                          HM_TEXT(error));
        }
    }
    hm_dns_content_finish(&content, errors);
    if (content.name_count > HM_DNS_FILE_NAMES_MAX) {
        hm_conf_error(errors, &list->origin,
                      "records: more than %u names: add the rest with `hivemind dns add`",
                      HM_DNS_FILE_NAMES_MAX);
        content.name_count = 0;
    }
    out->has_invalid_record = found->count + found->dropped > errors_before;
    for (size_t i = 0; i < content.name_count; i++) {
        HM_LOCAL(hm_buf, key);
        hm_buf_printf(&key, "%.*s" HM_DNS_STATIC_FILE, HM_TEXT(content.names[i].name));
        add_file_item(out, HM_DNS_SCOPE_RECORDS, hm_arena_copy(arena, hm_buf_view(&key)),
                      hm_arena_copy(arena, content.names[i].records));
    }
}

/* Returns true if names such as host.ZONE and _tcp.ZONE do not exceed the length limit. */
static bool has_room(const struct hm_dns_name *zone)
{
    struct hm_dns_name below;
    return hm_dns_name_prepend(hm_bytes_of_text("host"), zone, &below) == HM_OK;
}

void hm_dns_zone_settings_from_config(const struct hm_conf_node *section,
                                      const struct hm_conf_node *zone, struct hm_arena *arena,
                                      struct hm_dns_zone_settings *out,
                                      struct hm_conf_errors *errors)
{
    struct hm_dns_name name;
    *out = (struct hm_dns_zone_settings){.name = hm_conf_text(zone, "name")};
    if (!parse_name(zone, out->name, "zone", NULL, &name, errors)) {
        return;
    }
    if (!names_zone(&name)) {
        hm_conf_error(errors, &hm_conf_get(zone, "name")->origin,
                      "zone '%s' is not a domain name such as corp.internal", out->name);
        return;
    }
    if (!has_room(&name)) {
        hm_conf_error(
            errors, &zone->origin,
            "the zone name '%s' is too long: NAME.host.ZONE must also be a valid domain name",
            out->name);
        return;
    }
    struct hm_bytes text = canonicalize_name(arena, &name);
    out->name = (const char *)text.data;
    out->settings = (struct hm_zone_settings){
        .max_answers = (uint16_t)hm_conf_integer(zone, "max_answers"),
        .none_healthy_nodata = strcmp(hm_conf_text(zone, "none_healthy"), "nodata") == 0,
    };
    hm_dns_ttl_settings(zone, &out->settings, errors);
    out->consul = hm_conf_text(zone, "compat") != NULL;
    read_nameservers(zone, &name, arena, &out->settings, errors);
    read_reverse(zone, arena, &out->settings, errors);
    read_vhosts_allow(section, text, arena, &out->settings, errors);
    struct hm_dns_file_item parts[HM_DNS_FILE_NAMES_MAX + HM_DNS_OPTIONS_MAX];
    out->parts = parts;
    read_options(zone, arena, out, errors);
    read_records(zone, &name, arena, out, errors);
    out->parts = hm_arena_alloc(arena, out->part_count, sizeof *parts);
    memcpy(out->parts, parts, out->part_count * sizeof *parts);
}

/* ---- the committed value ---- */

static bool is_name(struct hm_bytes text)
{
    char copied[HM_DNS_NAME_TEXT_BYTES];
    struct hm_dns_name name;
    return hm_text_copy(text, copied, sizeof copied) && strlen(copied) == text.size &&
           hm_dns_name_parse(copied, &name) == HM_OK;
}

static bool are_settings_valid(const struct hm_zone_settings *settings)
{
    bool are_ttls_valid =
        settings->ttl_service <= HM_DNS_TTL_MAX && settings->ttl_host <= HM_DNS_TTL_MAX &&
        settings->ttl_zone <= HM_DNS_TTL_MAX && settings->ttl_negative <= HM_DNS_TTL_MAX;
    bool is_valid =
        are_ttls_valid && settings->max_answers >= 1 && settings->max_answers <= HM_DNS_ANSWERS_MAX;
    for (uint32_t i = 0; i < settings->nameservers_count && is_valid; i++) {
        const struct hm_zone_nameserver *server = &settings->nameservers[i];
        is_valid = is_name(server->name) && !HM_FIND(server->addresses, server->addresses_count,
                                                     addr, hm_addr_is_none(addr));
    }
    size_t zones = 0;
    for (uint32_t i = 0; i < settings->reverse_count && is_valid; i++) {
        const struct hm_zone_prefix *prefix = &settings->reverse[i];
        is_valid = !hm_addr_is_none(&prefix->addr) && prefix->bits >= 1 &&
                   prefix->bits <= 8 * hm_addr_ip_bytes(&prefix->addr);
        if (is_valid) {
            zones += hm_dns_prefix_zones(&prefix->addr, prefix->bits);
        }
        is_valid = is_valid && zones <= REVERSE_MAX;
    }
    return is_valid && !HM_FIND(settings->vhosts_allow, settings->vhosts_allow_count, suffix,
                                !is_name(*suffix));
}

enum hm_status hm_dns_zone_settings_decode(const char *name, struct hm_bytes value,
                                           struct hm_arena *arena, struct hm_dns_zone_settings *out)
{
    struct hm_zone_settings settings;
    if (!hm_zone_settings_read(value, arena, &settings) || !are_settings_valid(&settings)) {
        return HM_BAD_BYTES;
    }
    *out = (struct hm_dns_zone_settings){.name = name, .settings = settings};
    return HM_OK;
}

struct hm_dns_zone_config hm_dns_zone_settings_for_builder(const struct hm_dns_zone_settings *zone)
{
    return (struct hm_dns_zone_config){
        .name = zone->name, .settings = zone->settings, .soa = hm_dns_soa_defaults};
}

/* ---- differences ---- */

static void put_number(struct hm_buf *out, const char *what, const char *unit, unsigned file,
                       unsigned committed)
{
    if (file != committed) {
        hm_buf_printf(out, "%s%s %u%s in the file, %u%s committed", out->size ? "; " : "", what,
                      file, unit, committed, unit);
    }
}

/* Appends `what` if a list differs. `other` is a copy of `committed` with only that list
 * replaced, so the encoded bytes can be compared. */
static void put_list(struct hm_buf *out, const char *what, const struct hm_zone_settings *other,
                     const struct hm_zone_settings *committed)
{
    HM_LOCAL(hm_buf, left);
    HM_LOCAL(hm_buf, right);
    hm_zone_settings_write(other, &left);
    hm_zone_settings_write(committed, &right);
    if (!hm_bytes_equal(hm_buf_view(&left), hm_buf_view(&right))) {
        hm_buf_printf(out, "%s%s", out->size ? "; " : "", what);
    }
}

void hm_dns_zone_settings_print_diff(const struct hm_dns_zone_settings *file,
                                     const struct hm_dns_zone_settings *committed,
                                     struct hm_buf *out)
{
    const struct hm_zone_settings *a = &file->settings;
    const struct hm_zone_settings *b = &committed->settings;
    HM_LOCAL(hm_buf, text);
    put_number(&text, "ttl.service", "s", a->ttl_service, b->ttl_service);
    put_number(&text, "ttl.host", "s", a->ttl_host, b->ttl_host);
    put_number(&text, "ttl.zone", "s", a->ttl_zone, b->ttl_zone);
    put_number(&text, "ttl.negative", "s", a->ttl_negative, b->ttl_negative);
    put_number(&text, "max_answers", "", a->max_answers, b->max_answers);
    if (a->none_healthy_nodata != b->none_healthy_nodata) {
        static const char *const words[] = {"all", "nodata"};
        hm_buf_printf(&text, "%snone_healthy %s in the file, %s committed", text.size ? "; " : "",
                      words[a->none_healthy_nodata], words[b->none_healthy_nodata]);
    }
    struct hm_zone_settings other = *b;
    other.nameservers = a->nameservers;
    other.nameservers_count = a->nameservers_count;
    put_list(&text, "nameservers", &other, b);
    other = *b;
    other.reverse = a->reverse;
    other.reverse_count = a->reverse_count;
    put_list(&text, "reverse", &other, b);
    other = *b;
    other.vhosts_allow = a->vhosts_allow;
    other.vhosts_allow_count = a->vhosts_allow_count;
    put_list(&text, "vhosts_allow", &other, b);
    hm_buf_append(out, text.data, text.size);
}
