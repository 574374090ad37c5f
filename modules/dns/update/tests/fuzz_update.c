/* Fuzzes DNS updates (RFC 2136) without their signature, and the committed setting `update` of a
 * zone. */
#include "core/base/assert.h"
#include "dns_processor/records/static_records.h"
#include "modules/dns/update/update_grants.h"
#include "modules/dns/update/update_message.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_record(const struct hm_dns_update_record *record, const struct hm_dns_name *zone)
{
    struct hm_buf again = {0};
    HM_ASSERT(hm_dns_name_labels_before(&record->name, zone) >= 0);
    if (record->rr_class == HM_DNS_CLASS_IN) {
        hm_buf_append(&again, record->rdata.data, record->rdata.size);
        HM_ASSERT(record->rdata.size == 0 ||
                  hm_dns_static_check(record->type, again.data, again.size));
        HM_ASSERT(hm_bytes_equal(hm_buf_view(&again), record->rdata));
    }
    hm_buf_fini(&again);
}

static void read_update(struct hm_bytes message)
{
    struct hm_arena arena = {0};
    struct hm_dns_update update;
    uint8_t answer[HM_DNS_UDP_MIN];
    enum hm_dns_rcode rcode = hm_dns_update_read(message, &arena, &update);
    for (size_t i = 0; rcode == HM_DNS_NOERROR && i < update.prerequisite_count; i++) {
        check_record(&update.prerequisites[i], &update.query.name);
    }
    for (size_t i = 0; rcode == HM_DNS_NOERROR && i < update.change_count; i++) {
        check_record(&update.changes[i], &update.query.name);
    }
    size_t size = hm_dns_update_answer(message, &update.query, rcode, answer);
    HM_ASSERT(size >= HM_DNS_HEADER_SIZE && (answer[3] & 15) == (rcode & 15));
    hm_arena_fini(&arena);
}

static void read_grants(struct hm_bytes value)
{
    struct hm_arena arena = {0};
    struct hm_dns_grants grants;
    if (hm_dns_grants_read(value, &arena, &grants) && grants.count) {
        const struct hm_dns_grant *grant = &grants.items[0];
        const struct hm_dns_name *name = grant->name_count ? &grant->names[0] : &grant->key;
        HM_ASSERT(hm_dns_grants_have_key(&grants, &grant->key));
        HM_ASSERT(hm_dns_grants_allow(&grants, &grant->key, name, 0));
    }
    hm_arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *message = malloc(size + 1); /* exact size, so that overreads are detected */
    memcpy(message, data, size);
    message = realloc(message, size ? size : 1);
    if (size >= HM_DNS_HEADER_SIZE) {
        read_update((struct hm_bytes){message, size});
    }
    read_grants((struct hm_bytes){message, size});
    free(message);
    return 0;
}
