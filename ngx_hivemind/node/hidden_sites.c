#include "ngx_hivemind/node/hidden_sites.h"

#include "core/state/sites/declared_sites.h"

#define WARNINGS_MAX 32u

/* Returns the first declared name that a server name matches, or an empty name. */
static struct hm_bytes find_declared_name(const struct hm_records *records, struct hm_bytes name)
{
    if (hm_site_is_declared(records, name)) {
        return name;
    }
    struct hm_range sites = hm_records_range(records, HM_SCOPE_SITES);
    bool is_wildcard = hm_bytes_has_prefix(name, hm_bytes_of_text("*."));
    for (size_t i = sites.first; is_wildcard && i < sites.end; i++) {
        struct hm_bytes site = records->items[i]->key;
        const struct hm_bytes domain = {name.data + 2, name.size - 2};
        if (site.size > domain.size && hm_text_is_within(site, domain)) {
            return site;
        }
    }
    return (struct hm_bytes){0};
}

void hm_hidden_sites_append(const struct hm_records *records, struct hm_bytes servers,
                            struct hm_buf *out)
{
    size_t count = 0;
    for (struct hm_bytes line; count < WARNINGS_MAX && hm_text_line(&servers, &line);) {
        struct hm_bytes name = hm_text_word(&line);
        struct hm_bytes site = find_declared_name(records, name);
        if (site.size && line.size) {
            const struct hm_bytes place = {line.data + 1, line.size - 1};
            hm_buf_printf(out,
                          "the `server` block in %.*s hides the declared site %.*s, because the "
                          "block passes no request to the cluster. Remove %.*s from its "
                          "`server_name`, and reload nginx\n",
                          HM_TEXT(place), HM_TEXT(site), HM_TEXT(name));
            count++;
        }
    }
}
