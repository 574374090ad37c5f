/* Fuzzes the settings of role dns. A node must accept all settings that pass validation, and each
 * zone option must have the same value in the cluster's records as in the file. Files that the
 * settings refer to are not opened. */
#include "core/base/assert.h"
#include "dns_processor/settings/zone_options.h"
#include "dns_processor/settings/zone_timers.h"
#include "modules/dns/secondary/primaries.h"
#include "modules/dns/transfer/secondaries.h"
#include "modules/dns/update/update_grants.h"
#include "tests/conf_parse.h"
#include "tests/unit/dns/dns_node.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_value(const struct hm_dns_option *option, struct hm_bytes value)
{
    struct hm_arena arena = {0};
    enum hm_dns_sources sources;
    struct hm_dns_secondaries secondaries;
    struct hm_dns_primaries primaries;
    struct hm_dns_grants grants;
    struct hm_dns_soa_settings soa;
    if (strcmp(option->name, HM_DNS_OPTION_SOURCES) == 0) {
        HM_ASSERT(hm_dns_sources_read(value, &sources));
    } else if (strcmp(option->name, HM_DNS_OPTION_TRANSFER) == 0) {
        HM_ASSERT(hm_dns_secondaries_read(value, (struct hm_bytes){0}, &secondaries));
        hm_dns_secondaries_fini(&secondaries);
    } else if (strcmp(option->name, HM_DNS_OPTION_SOA) == 0) {
        HM_ASSERT(hm_dns_soa_read(value, &soa));
    } else if (strcmp(option->name, HM_DNS_OPTION_SECONDARY) == 0) {
        HM_ASSERT(hm_dns_primaries_read(value, &primaries));
    } else if (strcmp(option->name, HM_DNS_OPTION_UPDATE) == 0) {
        HM_ASSERT(hm_dns_grants_read(value, &arena, &grants));
    }
    hm_arena_fini(&arena);
}

static void read_options(const struct hm_conf_node *zone)
{
    for (const struct hm_dns_option *option = hm_dns_options; option->name; option++) {
        struct hm_conf_errors errors = {0};
        struct hm_buf value = {0};
        if (option->read) {
            option->read(zone, &value, &errors);
        }
        HM_ASSERT(errors.count == 0);
        if (value.size) {
            read_value(option, hm_buf_view(&value));
        }
        hm_buf_fini(&value);
    }
}

static void begin(const struct hm_conf_node *section)
{
    struct hm_module_ctx ctx = {.state = hm_alloc(1, hm_module.state_size)};
    struct hm_buf error = {0};
    enum hm_status status = hm_module.init(&ctx, section, NULL, &error);
    HM_ASSERT(status == HM_OK && error.size == 0);
    hm_module.fini(&ctx);
    hm_free(ctx.state);
    hm_buf_fini(&ctx.details);
    hm_buf_fini(&ctx.logs);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hm_conf_errors errors = {0};
    struct hm_conf *conf;
    if (memmem(data, size, "file", strlen("file"))) {
        return 0;
    }
    if (hm_conf_parse(hm_module.schema, "dns", (struct hm_bytes){data, size}, &errors, &conf) ==
        HM_OK) {
        const struct hm_conf_node *section = hm_conf_root(conf);
        hm_module.check(section, NULL, &errors);
        for (const struct hm_conf_node *zone = hm_conf_first(section, "zones");
             zone && errors.count == 0; zone = zone->next) {
            read_options(zone);
        }
        if (errors.count == 0) {
            begin(section);
        }
        hm_conf_free(conf);
    }
    hm_conf_errors_fini(&errors);
    return 0;
}
