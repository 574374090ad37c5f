#include "modules/control/declared_sites/site_listing.h"

#include "core/node/module_sites.h"
#include "core/state/declared_sites.h"

/* A page ends with the site that reaches one of these limits. */
#define PAGE_SITES_MAX 1024u
#define PAGE_BYTES_MAX (512u << 10)

/* Returns the first name that sorts after `after`, or empty bytes. A declared name has a grant. */
static struct hm_bytes find_next_name(const struct hm_records *records, struct hm_bytes after)
{
    static const char *const scopes[] = {HM_SCOPE_VHOSTS, HM_SCOPE_RESERVED,
                                         HM_SCOPE_VHOST_ALLOWLISTS};
    struct hm_bytes next = {0};
    HM_EACH(scopes, HM_COUNT(scopes), text) {
        const struct hm_name scope = hm_name_of(*text);
        const struct hm_module_record *record =
            hm_module_record_at(records, &scope, hm_records_after(records, &scope, after));
        if (record && (next.size == 0 || hm_bytes_compare(record->key, next) < 0)) {
            next = record->key;
        }
    }
    return next;
}

/* Any nginx node can write a stored allowlist. As in nginx, an invalid list admits no client. */
static struct hm_bytes read_stored_allowlist(const struct hm_record *record)
{
    if (!record) {
        return hm_bytes_of_text(HM_ALLOW_ANY);
    }
    bool is_list = record->value.size <= HM_WIRE_TEXT_BYTES_MAX &&
                   hm_utf8_is_plain(record->value) && !hm_site_allow_is_public(record->value);
    return is_list ? record->value : hm_bytes_of_text("");
}

/* Fills a zeroed entry, and returns its approximate size in bytes. */
static size_t describe_name(const struct hm_records *records, struct hm_bytes name,
                            struct hm_arena *arena, struct hm_listed_site *out)
{
    const struct hm_record *allowlist = hm_records_of(records, HM_SCOPE_VHOST_ALLOWLISTS, name);
    struct hm_declared_name declared;
    out->source = (uint8_t)hm_site_source_of(records, name);
    out->allowlist_index = allowlist ? allowlist->index : 0;
    if (hm_declared_name_find(records, name, arena, &declared)) {
        const struct hm_record *record = hm_records_of(records, HM_SCOPE_SITES, name);
        out->site = declared.site;
        out->target = declared.target;
        out->index = record->index;
        return name.size + record->value.size;
    }
    out->site = (struct hm_site_declaration){.name = name,
                                             .service = hm_site_owner_of(records, name),
                                             .allow = read_stored_allowlist(allowlist)};
    return name.size + out->site.allow.size;
}

void hm_site_listing_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, body);
    const struct hm_records *records = hm_module_records(ctx);
    struct hm_message message = HM_MSG(sites_page);
    struct hm_sites_page *page = &message.sites_page;
    struct hm_bytes name = find_next_name(records, request->body);
    size_t bytes = 0;
    page->sites = hm_arena_alloc(&arena, PAGE_SITES_MAX, sizeof *page->sites);
    while (name.size && page->sites_count < PAGE_SITES_MAX && bytes < PAGE_BYTES_MAX) {
        bytes += describe_name(records, name, &arena, &page->sites[page->sites_count++]);
        name = find_next_name(records, name);
    }
    page->last = name.size == 0;
    hm_message_encode(&body, &message);
    hm_module_reply(
        ctx, request->token,
        &(struct hm_reply){.index = hm_state_view(hm_module_state_machine(ctx))->state_position,
                           .body = hm_buf_view(&body)});
}

void hm_site_listing_check_names(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    struct hm_bytes words = request->body;
    struct hm_name service;
    bool are_declared = hm_text_name(&words, &service);
    for (size_t count = 0; are_declared && words.size; count++) {
        are_declared = count < 2 * HM_VHOSTS_MAX &&
                       hm_site_is_declared_for(hm_module_records(ctx), hm_text_word(&words), &service);
    }
    hm_module_reply(ctx, request->token, &(struct hm_reply){.status = are_declared ? HM_OK : HM_NOT_FOUND});
}
