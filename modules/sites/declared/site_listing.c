#include "modules/sites/declared/site_listing.h"

#include "core/node/module_sites.h"
#include "core/sites/site_messages.h"
#include "core/state/sites/declared_sites.h"
#include "core/wire/site_requests.h"

/* A page ends with the site that reaches one of these limits. */
#define PAGE_SITES_MAX 1024u
#define PAGE_BYTES_MAX (512u << 10)

enum { DECLARATIONS, GRANTS, RESERVATIONS, SCOPE_COUNT };

/* Merges the scopes whose keys are the names of sites. */
struct name_walk {
    const struct hm_records *records;
    struct hm_range rest[SCOPE_COUNT];
    struct hm_bytes name;                         /* empty at the end */
    const struct hm_record *current[SCOPE_COUNT]; /* the records of `name`, or NULL */
};

static const struct hm_record *peek_record(const struct name_walk *walk, size_t scope)
{
    struct hm_range rest = walk->rest[scope];
    return rest.first < rest.end ? walk->records->items[rest.first] : NULL;
}

static void advance_walk(struct name_walk *walk)
{
    walk->name = (struct hm_bytes){0};
    for (size_t scope = 0; scope < SCOPE_COUNT; scope++) {
        const struct hm_record *next = peek_record(walk, scope);
        if (next && (walk->name.size == 0 || hm_bytes_compare(next->key, walk->name) < 0)) {
            walk->name = next->key;
        }
    }
    for (size_t scope = 0; scope < SCOPE_COUNT; scope++) {
        const struct hm_record *next = peek_record(walk, scope);
        walk->current[scope] = NULL;
        if (next && hm_bytes_equal(next->key, walk->name)) {
            walk->current[scope] = next;
            walk->rest[scope].first++;
        }
    }
}

/* Returns a walk at the first name that sorts after `after`. */
static struct name_walk begin_walk(const struct hm_records *records, struct hm_bytes after)
{
    static const char *const scopes[] = {[DECLARATIONS] = HM_SCOPE_SITES,
                                         [GRANTS] = HM_SCOPE_VHOSTS,
                                         [RESERVATIONS] = HM_SCOPE_RESERVED};
    struct name_walk walk = {.records = records};
    for (size_t scope = 0; scope < SCOPE_COUNT; scope++) {
        const struct hm_name name = hm_name_of(scopes[scope]);
        walk.rest[scope].first = hm_records_after(records, &name, after);
        walk.rest[scope].end = hm_records_range(records, scopes[scope]).end;
    }
    advance_walk(&walk);
    return walk;
}

/* Fills a zeroed entry, and returns its approximate size in bytes. */
static size_t describe_name(const struct name_walk *walk, struct hm_arena *arena,
                            struct hm_listed_site *out)
{
    const struct hm_records *records = walk->records;
    const struct hm_record *record = walk->current[DECLARATIONS];
    struct hm_bytes name = walk->name;
    if (record) {
        const struct hm_declared_name declared = hm_declared_name_read(record, arena);
        out->source = HM_SITE_SOURCE_DECLARED;
        out->site = declared.site;
        out->target = declared.target;
        out->index = record->index;
        return name.size + record->value.size;
    }
    out->source = (uint8_t)hm_site_source_of(records, name);
    out->site = (struct hm_site_declaration){.name = name,
                                             .service = hm_site_owner_of(records, name),
                                             .allow = hm_bytes_of_text(HM_ALLOW_ANY)};
    return name.size;
}

void hm_site_listing_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, body);
    const struct hm_records *records = hm_module_records(ctx);
    struct hm_sites_page *page = &(struct hm_sites_page){};
    struct name_walk walk = begin_walk(records, request->body);
    size_t bytes = 0;
    page->sites = hm_arena_alloc(&arena, PAGE_SITES_MAX, sizeof *page->sites);
    while (walk.name.size && page->sites_count < PAGE_SITES_MAX && bytes < PAGE_BYTES_MAX) {
        bytes += describe_name(&walk, &arena, &page->sites[page->sites_count++]);
        advance_walk(&walk);
    }
    page->last = walk.name.size == 0;
    hm_sites_page_encode(page, &body);
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&body)});
}

void hm_site_listing_check_names(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    struct hm_bytes words = request->body;
    struct hm_name service;
    bool are_declared = hm_text_name(&words, &service);
    for (size_t count = 0; are_declared && words.size; count++) {
        are_declared =
            count < 2 * HM_VHOSTS_MAX &&
            hm_site_is_declared_for(hm_module_records(ctx), hm_text_word(&words), &service);
    }
    hm_module_reply(ctx, request->token,
                    &(struct hm_reply){.status = are_declared ? HM_OK : HM_NOT_FOUND});
}
