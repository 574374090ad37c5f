#include "dns_processor/server/filter_loader.h"

#include "core/conf/parser.h"
#include "core/conf/quoting.h"

#include <dlfcn.h>

static const struct hm_conf_key keys[] = {
    {"name", HM_CONF_LABEL, .one_of = "plugin", .required = true, .live = true,
     .help = "name of a filter that is installed in Hivemind's module directory"},
    {"file", HM_CONF_PATH, .one_of = "plugin", .required = true, .live = true, .is_code_file = true,
     .help = "path of the filter's shared object"},
    {"settings", HM_CONF_TEXT, HM_CONF_LISTS, .names = HM_CONF_TEXT, .live = true,
     .help = "settings passed to the filter; see its documentation"},
};
const struct hm_conf_schema hm_dns_filter_loader_schema = {
    keys, HM_COUNT(keys), "A filter or backend that is built with `hivemind/dns.h`."};

struct hm_dns_filter_loader {
    /* A copy of the exported struct. Hooks that a filter of an older release lacks are NULL. */
    struct hm_dns_filter filter;
    struct hm_conf *settings; /* NULL unless the item has the key `plugin` */
    /* Struct hm_conf_origin for each line of the settings: its position in the configuration. */
    struct hm_buf origins;
    struct hm_conf_origin at;
};

/* Appends the path of the shared object to `path`. A filter that is specified by name is in the
 * directory from which the dns module was loaded. */
static bool find_file(const struct hm_conf_node *map, struct hm_buf *path,
                      struct hm_conf_errors *errors)
{
    Dl_info module;
    if (hm_conf_is_set(map, "file")) {
        hm_buf_append_text(path, hm_conf_text(map, "file"));
        return true;
    }
    if (!hm_conf_is_set(map, "name")) {
        return false; /* the schema has reported the error */
    }
    const char *name = hm_conf_text(map, "name");
    const char *slash = dladdr(keys, &module) ? strrchr(module.dli_fname, '/') : NULL;
    if (!slash) {
        hm_conf_error(errors, &map->origin,
                      "cannot load filter %s: the static program does not load shared objects. "
                      "Install the package instead",
                      name);
        return false;
    }
    hm_buf_printf(path, "%.*s/%s.so", (int)(slash - module.dli_fname), module.dli_fname, name);
    return true;
}

static const struct hm_dns_filter *
open_filter(const char *path, const struct hm_conf_origin *origin, struct hm_conf_errors *errors)
{
    void *handle = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (!handle) {
        hm_conf_error(errors, origin, "cannot load filter %s: %s", path, dlerror());
        return NULL;
    }
    const struct hm_dns_filter *filter = dlsym(handle, "hm_dns_filter");
    unsigned number = filter ? filter->abi >> 16 : 0;
    if (!filter) {
        hm_conf_error(
            errors, origin,
            "%s is not a DNS filter: it does not export hm_dns_filter (see hivemind/dns.h)", path);
    } else if (!hm_abi_is_supported(number)) {
        hm_conf_error(errors, origin,
                      "filter %s was built for interface version %u, but this release has version "
                      "%u: rebuild the filter with .abi = HM_DNS_FILTER_ABI",
                      path, number, HM_ABI);
    } else if (!filter->name) {
        hm_conf_error(errors, origin, "filter %s has no name: set .name in hm_dns_filter", path);
    } else {
        return filter;
    }
    dlclose(handle);
    return NULL;
}

/* Writes the settings as YAML, with one value per line, so that they can be parsed with the schema
 * of the filter. `origins` gets the original position of each line. */
static void put_settings(const struct hm_conf_node *table, struct hm_buf *text,
                         struct hm_buf *origins)
{
    for (const struct hm_conf_node *list = table->first; list; list = list->next) {
        hm_conf_put_value(HM_CONF_YAML, list->name, text);
        hm_buf_append_text(text, list->first ? ":\n" : ": []\n");
        hm_buf_append(origins, &list->origin, sizeof list->origin);
        for (const struct hm_conf_node *item = list->first; item; item = item->next) {
            hm_buf_append_text(text, list->count == 1 ? "  " : "  - ");
            hm_conf_put_value(HM_CONF_YAML, item->text, text);
            hm_buf_append_text(text, "\n");
            hm_buf_append(origins, &item->origin, sizeof item->origin);
        }
    }
}

static struct hm_dns_filter_loader *create_loader(const struct hm_dns_filter *filter)
{
    struct hm_dns_filter_loader *outside = hm_alloc(1, sizeof *outside);
    memcpy(&outside->filter, filter, hm_min(filter->abi & 0xffff, sizeof *filter));
    return outside;
}

const struct hm_dns_filter *hm_dns_filter_loader_load_named(const struct hm_conf_node *settings,
                                                            struct hm_dns_filter_loader **out,
                                                            struct hm_conf_errors *errors)
{
    const struct hm_dns_filter *filter = open_filter(settings->text, &settings->origin, errors);
    if (!filter) {
        return NULL;
    }
    *out = create_loader(filter);
    return &(*out)->filter;
}

const struct hm_dns_filter *hm_dns_filter_loader_load(const struct hm_conf_node *map,
                                                      struct hm_dns_filter_loader **out,
                                                      struct hm_conf_errors *errors)
{
    static const struct hm_conf_schema none = {.help = ""};
    const struct hm_conf_node *source =
        hm_conf_get(map, hm_conf_is_set(map, "file") ? "file" : "name");
    HM_LOCAL(hm_buf, path);
    const struct hm_dns_filter *filter =
        find_file(map, &path, errors) ? open_filter(hm_buf_text(&path), &source->origin, errors)
                                      : NULL;
    if (!filter) {
        return NULL;
    }
    HM_LOCAL(hm_buf, text);
    struct hm_conf_errors findings = {0};
    struct hm_dns_filter_loader *outside = create_loader(filter);
    outside->settings = hm_conf_new(filter->schema ? filter->schema : &none, HM_CONF_STRICT);
    outside->at = map->origin;
    put_settings(hm_conf_get(map, "settings"), &text, &outside->origins);
    hm_conf_add(outside->settings, filter->name, hm_buf_view(&text), &findings);
    bool is_valid = hm_conf_finish(outside->settings, &findings) == HM_OK;
    hm_dns_filter_loader_report(outside, &findings, errors);
    if (!is_valid) {
        hm_dns_filter_loader_free(outside);
        return NULL;
    }
    *out = outside;
    return &outside->filter;
}

const struct hm_conf_node *hm_dns_filter_loader_settings(const struct hm_dns_filter_loader *outside)
{
    return hm_conf_root(outside->settings);
}

void hm_dns_filter_loader_report(const struct hm_dns_filter_loader *outside,
                                 struct hm_conf_errors *findings, struct hm_conf_errors *errors)
{
    for (size_t i = 0; i < findings->count; i++) {
        size_t line = findings->items[i].at.line;
        struct hm_conf_origin at = outside->at;
        if (line > 0 && line <= outside->origins.size / sizeof at) {
            memcpy(&at, outside->origins.data + (line - 1) * sizeof at, sizeof at);
        }
        hm_conf_error(errors, &at, "%s", findings->items[i].text);
        hm_conf_errors_set_remedy(errors, findings->items[i].remedy);
    }
    hm_conf_errors_fini(findings);
}

void hm_dns_filter_loader_free(struct hm_dns_filter_loader *outside)
{
    if (outside) {
        hm_conf_free(outside->settings);
        hm_buf_fini(&outside->origins);
        hm_free(outside);
    }
}
