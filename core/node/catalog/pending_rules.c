#include "core/node/catalog/pending_rules.h"

#include "core/service/host_config.h"
#include "core/service/lost_instance.h"
#include "core/state/rule_sets.h"

#define PENDING_RECORDS_MAX 16384u
/* Keeps a compromised host from using up the table. */
#define HOST_KEYS_BYTES_MAX (32u << 10)

static void report_record(const struct hm_pending_table *table, struct hm_bytes key)
{
    const struct hm_change_note note = {
        .kind = HM_CHANGE_RECORD, .scope = hm_name_of(HM_SCOPE_RETAINED_RULES), .key = key};
    table->changed(table->context, &note);
}

static bool is_still_listed(const struct hm_service *instance, const struct hm_host_config *next)
{
    return next &&
           HM_FIND(next->services, next->services_count, other,
                   other->port == instance->port && hm_name_equal(&other->name, &instance->name) &&
                       hm_instance_has_sites_of(other, instance));
}

static void add_set(struct hm_pending_rules *pending, struct hm_pending_table *table,
                    const struct hm_record *added)
{
    HM_LOCAL(hm_buf, set);
    hm_buf_set(&set, hm_rule_sets_find(&table->records, added->key));
    if (set.size == 0) {
        if (table->records.count >= PENDING_RECORDS_MAX ||
            pending->keys.size >= HOST_KEYS_BYTES_MAX) {
            return;
        }
        hm_buf_printf(&pending->keys, "%.*s\n", HM_TEXT(added->key));
    }
    hm_rule_set_add(&set, added->value);
    hm_records_load(
        &table->records,
        &(struct hm_record){.scope = added->scope, .key = added->key, .value = hm_buf_view(&set)});
    report_record(table, added->key);
}

void hm_pending_rules_add(struct hm_pending_rules *pending, struct hm_pending_table *table,
                          const struct hm_catalog_host *host, const struct hm_host_config *next,
                          const struct hm_version *next_version, const struct hm_records *cluster)
{
    HM_LOCAL(hm_records, sets);
    if (!host->config || !hm_version_is_newer(next_version, &host->committed)) {
        return;
    }
    /* A version that this node has missed may have marked any instance as lost. */
    bool is_consecutive = next && next_version->boot == host->version.boot &&
                          next_version->seq == host->version.seq + 1;
    HM_EACH(host->config->services, host->config->services_count, instance) {
        bool may_await_retention = hm_instance_is_lost(instance) || !is_consecutive;
        if (instance->vhosts_count && may_await_retention && !is_still_listed(instance, next)) {
            const struct hm_host_config one = {.services = instance, .services_count = 1};
            hm_rule_sets_collect(&sets, &one, &host->name, cluster);
        }
    }
    HM_EACH(sets.items, sets.count, set) {
        if ((*set)->value.size) {
            pending->until = *next_version;
            add_set(pending, table, *set);
        }
    }
}

void hm_pending_rules_end(struct hm_pending_rules *pending, struct hm_pending_table *table)
{
    const struct hm_name scope = hm_name_of(HM_SCOPE_RETAINED_RULES);
    for (struct hm_bytes rest = hm_buf_view(&pending->keys), key; hm_text_line(&rest, &key);) {
        (void)hm_records_delete(&table->records, &scope, key, 0);
        report_record(table, key);
    }
    hm_buf_fini(&pending->keys);
    *pending = (struct hm_pending_rules){0};
}
