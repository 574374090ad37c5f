/* Generates the PTR records of host addresses for reverse zones. */
#include "dns_processor/answers/rrset_builder.h"

static int compare_targets(const void *left, const void *right)
{
    const struct hm_dns_name *a = left;
    const struct hm_dns_name *b = right;
    return hm_bytes_compare(hm_dns_name_bytes(a), hm_dns_name_bytes(b));
}

struct hm_name hm_dns_name_of_address(const struct hm_addr *addr)
{
    char text[HM_ADDR_TEXT_BYTES];
    return hm_name_of(hm_addr_format_ip(addr, text));
}

/* Returns true if `addr` is the host's cluster member address. Other addresses are unverified,
 * because a host can list any address. */
static bool is_member_address(const struct hm_dns_build *build, const struct hm_name *host,
                              const struct hm_addr *addr)
{
    HM_LOCAL(hm_dns_targets, targets);
    (void)build->view.host(build->view.context, host, &targets);
    return HM_FIND(targets.addresses, targets.address_count, one,
                   one->is_member_address && hm_addr_same_ip(&one->addr, addr));
}

struct hm_dns_set hm_dns_ptr_set(struct hm_dns_build *build,
                                 const struct hm_dns_forward_zone *forward,
                                 const struct hm_addr *addr)
{
    HM_AUTO_FREE struct hm_dns_name *targets = NULL;
    size_t count = 0;
    size_t members = 0; /* verified hosts, sorted first; they exclude all others */
    struct hm_name address = hm_dns_name_of_address(addr);
    struct hm_bytes label;
    for (uint32_t cursor = 0; hm_dns_pairs_next(&build->holders, &address, &cursor, &label);) {
        struct hm_name host;
        targets = hm_grow(targets, count, sizeof *targets);
        if (hm_name_set(&host, (const char *)label.data, label.size) &&
            hm_dns_shows_host(build, forward, &host) &&
            hm_dns_name_prepend(label, &forward->reserved->hosts, &targets[count]) == HM_OK) {
            struct hm_dns_name found = targets[count];
            if (is_member_address(build, &host, addr)) {
                targets[count] = targets[members];
                targets[members++] = found;
            }
            count++;
        }
    }
    if (members > 0) {
        count = members;
    }
    struct hm_dns_set set = {.type = HM_DNS_PTR, .ttl = forward->config.settings.ttl_host};
    HM_SORT(targets, count, compare_targets);
    HM_EACH(targets, count, target) {
        hm_dns_set_add(&set, hm_dns_name_bytes(target), true, (struct hm_bytes){0});
    }
    return set;
}
