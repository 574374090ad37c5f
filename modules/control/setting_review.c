#include "modules/control/setting_review.h"

#include "core/conf/networks.h"
#include "core/node/catalog/module_hosts.h"
#include "core/service/split_protocols.h"
#include "core/state/declared_sites.h"

#include <hivemind/records.h>

#include <stdlib.h>

/* The most warnings of each kind in a reply. */
#define WARNINGS_MAX 16u
/* Limits the comparison of allowlists: the sum of the products of their sizes in bytes. */
#define COMPARISON_WORK_MAX (16u << 20)

static void add_protocol(void *context, const struct hm_module_instance *instance)
{
    const struct hm_service *service = hm_module_hosts_service(instance);
    hm_split_protocols_add(context, service->tags, service->tags_count);
}

bool hm_setting_review_versions_disagree(const struct hm_module_ctx *ctx,
                                         const struct hm_name *service,
                                         const struct hm_split *split, struct hm_buf *why)
{
    struct hm_split_protocols protocols = {.split = split};
    hm_module_instances(ctx, service, add_protocol, &protocols);
    return hm_split_protocols_disagree(&protocols, service, why);
}

bool hm_setting_review_mixes_protocols(const struct hm_module_ctx *ctx,
                                       const struct hm_name *service, const struct hm_split *split)
{
    struct hm_split_protocols protocols = {.split = split};
    hm_module_instances(ctx, service, add_protocol, &protocols);
    return protocols.has_http && protocols.has_https;
}

static void review_splits(const struct hm_module_ctx *ctx, struct hm_buf *out)
{
    const struct hm_module_record *record;
    size_t cursor = 0, count = 0;
    while (count < WARNINGS_MAX && (record = hm_role_next_record(ctx, HM_SCOPE_SPLITS, &cursor))) {
        struct hm_name service;
        struct hm_split split;
        if (hm_name_set(&service, (const char *)record->key.data, record->key.size) &&
            hm_split_read(record->value, &split, NULL) &&
            hm_setting_review_versions_disagree(ctx, &service, &split, out)) {
            hm_put_u8(out, '\n');
            count++;
        }
    }
}

/* Returns the allowlist of the nearest restricted wildcard above `site` that belongs to `service`,
 * or to any service if that name is empty. Returns NULL if there is no such wildcard. */
static const struct hm_module_record *
find_wildcard(const struct hm_module_ctx *ctx, struct hm_bytes site, const struct hm_name *service)
{
    HM_LOCAL(hm_buf, wildcard);
    for (size_t cursor = 0; hm_site_next_wildcard(site, &cursor, &wildcard);) {
        if (hm_site_is_declared(hm_module_records(ctx), hm_buf_view(&wildcard))) {
            return NULL; /* nginx applies its allowlist to the undeclared subdomains */
        }
        const struct hm_module_record *allowlist =
            hm_role_record(ctx, HM_SCOPE_VHOST_ALLOWLISTS, hm_buf_view(&wildcard));
        struct hm_name owner;
        if (allowlist && hm_module_vhost(ctx, allowlist->key, &owner) &&
            (service->size == 0 || hm_name_equal_nocase(&owner, service))) {
            return allowlist;
        }
    }
    return NULL;
}

static void review_subdomains(const struct hm_module_ctx *ctx, const struct hm_name *service,
                              struct hm_buf *out)
{
    const struct hm_module_record *site;
    size_t cursor = 0, count = 0, work = 0;
    while ((site = hm_role_next_record(ctx, HM_SCOPE_VHOSTS, &cursor))) {
        const struct hm_module_record *wildcard = find_wildcard(ctx, site->key, service);
        const struct hm_module_record *own =
            wildcard ? hm_role_record(ctx, HM_SCOPE_VHOST_ALLOWLISTS, site->key) : NULL;
        if (!wildcard || (own && hm_bytes_equal(own->value, wildcard->value)) ||
            hm_site_is_declared(hm_module_records(ctx), site->key)) {
            continue;
        }
        work += own ? own->value.size * wildcard->value.size : 0;
        if (count == WARNINGS_MAX || work > COMPARISON_WORK_MAX) {
            hm_buf_printf(out,
                          "%.*s and further subdomains were not compared with their wildcards\n",
                          HM_TEXT(site->key));
            return;
        }
        if (!own || !hm_networks_include(wildcard->value, own->value)) {
            hm_buf_printf(out,
                          "%.*s %s, because the IP allowlist of %.*s does not apply to a subdomain "
                          "that is announced separately. To restrict the subdomain, announce it "
                          "with --internal or --allow-from\n",
                          HM_TEXT(site->key),
                          own ? "admits more clients than its wildcard" : "is public",
                          HM_TEXT(wildcard->key));
            count++;
        }
    }
}

void hm_setting_review_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_buf, warnings);
    struct hm_bytes line = request->body;
    struct hm_name service = {0}, index;
    enum hm_status status = HM_OK;
    if (line.size == 0) {
        review_splits(ctx, &warnings);
    } else if (!hm_text_name(&line, &service) || !hm_text_name(&line, &index)) {
        status = HM_BAD_ARGUMENT;
    } else if (hm_module_index(ctx) < strtoull(index.text, NULL, 10)) {
        status = HM_BUSY;
    }
    if (status == HM_OK) {
        review_subdomains(ctx, &service, &warnings);
    }
    hm_module_reply(ctx, request->token,
                    &(struct hm_reply){.status = status, .body = hm_buf_view(&warnings)});
}
