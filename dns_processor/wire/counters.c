#include "dns_processor/wire/counters.h"

#include "dns_processor/wire/record_types.h"

/* Types that have a separate counter. */
#define COUNTED_TYPES(X) \
    X(A)                 \
    X(AAAA)              \
    X(SRV)               \
    X(PTR)               \
    X(TXT)               \
    X(NS)                \
    X(SOA)               \
    X(CNAME)             \
    X(MX)                \
    X(HTTPS)             \
    X(ANY)

enum {
    COUNTER_other,
#define X(name) COUNTER_##name,
    COUNTED_TYPES(X)
#undef X
        TYPE_COUNTER_COUNT
};
_Static_assert(TYPE_COUNTER_COUNT <= HM_DNS_COUNTED_TYPES, "a counter for each type");

const uint8_t hm_dns_type_indexes[256] = {
#define X(name) [HM_DNS_##name] = COUNTER_##name,
    COUNTED_TYPES(X)
#undef X
};

const char *hm_dns_counted_type(size_t index)
{
    static const uint16_t numbers[TYPE_COUNTER_COUNT] = {
#define X(name) [COUNTER_##name] = HM_DNS_##name,
        COUNTED_TYPES(X)
#undef X
    };
    if (index == COUNTER_other) {
        return "other";
    }
    return index < TYPE_COUNTER_COUNT ? hm_dns_type_find(numbers[index])->name : NULL;
}

const char *hm_dns_counted_code(size_t index)
{
    static const char *const names[HM_DNS_COUNTED_CODES] = {
        [HM_DNS_NOERROR] = "NOERROR",   [HM_DNS_FORMERR] = "FORMERR",
        [HM_DNS_SERVFAIL] = "SERVFAIL", [HM_DNS_NXDOMAIN] = "NXDOMAIN",
        [HM_DNS_NOTIMP] = "NOTIMP",     [HM_DNS_REFUSED] = "REFUSED",
        [HM_DNS_YXDOMAIN] = "YXDOMAIN", [HM_DNS_YXRRSET] = "YXRRSET",
        [HM_DNS_NXRRSET] = "NXRRSET",   [HM_DNS_NOTAUTH] = "NOTAUTH",
        [HM_DNS_NOTZONE] = "NOTZONE",   [HM_DNS_CODE_BADVERS] = "BADVERS",
        [HM_DNS_CODE_OTHER] = "other",
    };
    return index < HM_DNS_COUNTED_CODES ? names[index] : NULL;
}

void hm_dns_counters_add(struct hm_dns_counters *sum, const struct hm_dns_counters *from)
{
    /* The struct consists of uint64_t counters only. */
    const uint64_t *counter = (const uint64_t *)from;
    uint64_t *to = (uint64_t *)sum;
    for (size_t i = 0; i < sizeof *from / sizeof *counter; i++) {
        to[i] += __atomic_load_n(&counter[i], __ATOMIC_RELAXED);
    }
}

static uint64_t sum_of_code(const struct hm_dns_counters *counters, size_t code)
{
    uint64_t sum = 0;
    for (size_t zone = 0; zone < HM_DNS_COUNTED_ZONES; zone++) {
        for (size_t type = 0; type < HM_DNS_COUNTED_TYPES; type++) {
            sum += counters->answers[zone][type][code];
        }
    }
    return sum;
}

uint64_t hm_dns_counters_of(const struct hm_dns_counters *counters, enum hm_dns_rcode rcode)
{
    return sum_of_code(counters, hm_dns_code_index(rcode));
}

uint64_t hm_dns_counters_queries(const struct hm_dns_counters *counters)
{
    uint64_t sum = counters->dropped + counters->withheld;
    for (size_t code = 0; code < HM_DNS_COUNTED_CODES; code++) {
        sum += sum_of_code(counters, code);
    }
    return sum;
}
