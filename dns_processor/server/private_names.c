#include "dns_processor/server/private_names.h"

#include "core/conf/networks.h"
#include "dns_processor/server/query_handler.h"

#include <string.h>

static struct hm_bytes read_label(const uint8_t *wire)
{
    return (struct hm_bytes){wire + 1, wire[0]};
}

static bool is_label(struct hm_bytes label, const char *text)
{
    return label.size == strlen(text) && memcmp(label.data, text, strlen(text)) == 0;
}

[[gnu::noinline]] static bool is_private_below_arpa(struct hm_bytes name)
{
    struct hm_bytes labels[HM_DNS_LABELS_MAX];
    size_t count = 0;
    for (; name.size > 1; name = hm_dns_name_parent(name)) {
        labels[count++] = read_label(name.data);
    }
    if (count < 2) {
        return false;
    }
    struct hm_bytes second = labels[count - 2];
    if (is_label(second, "in-addr") || is_label(second, "ip6")) {
        return hm_networks_is_private_reverse(is_label(second, "ip6") ? 6 : 4, labels, count - 2);
    }
    uint8_t domain[HM_DNS_LABEL_MAX + sizeof ".arpa"];
    memcpy(domain, second.data, second.size);
    memcpy(domain + second.size, ".arpa", sizeof ".arpa");
    return hm_networks_is_private_name((struct hm_bytes){domain, second.size + strlen(".arpa")});
}

/* Every private domain is a top-level domain, or directly below `arpa`. */
static bool is_private(struct hm_bytes name, struct hm_bytes top_label)
{
    return is_label(top_label, "arpa") ? is_private_below_arpa(name)
                                       : hm_networks_is_private_name(top_label);
}

bool hm_dns_name_is_private(struct hm_bytes name)
{
    struct hm_bytes top_label = {};
    for (struct hm_bytes rest = name; rest.size > 1; rest = hm_dns_name_parent(rest)) {
        top_label = read_label(rest.data);
    }
    return top_label.size > 0 && is_private(name, top_label);
}

bool hm_dns_query_is_private(const struct hm_dns_query *query)
{
    return query->question_size > 0 && query->label_count > 0 &&
           is_private(hm_dns_name_bytes(&query->name),
                      read_label(query->name.wire + query->label_at[query->label_count - 1]));
}

enum hm_dns_filter_action hm_dns_refuse_private_name(const struct hm_dns_answerer *answerer,
                                                     const struct hm_dns_filters *filters,
                                                     const struct hm_dns_query *query,
                                                     struct hm_dns_exchange *exchange,
                                                     enum hm_dns_filter_action next)
{
    bool is_rejected = query->rcode != HM_DNS_NOERROR && exchange->rcode != HM_DNS_NOERROR;
    if (next == HM_DNS_DROP || is_rejected || exchange->secondary) {
        return next;
    }
    /* A name that the server does not have is refused anyway, and needs no remedy. */
    const struct hm_dns_zone *zone = hm_dns_map_zone_of(hm_dns_map_of(answerer), &query->name);
    if (zone || filters->has_backends) {
        answerer->refusal_handler->deliver(answerer->refusal_handler,
                                           zone ? hm_dns_zone_name(zone) : nullptr, &query->name,
                                           &exchange->client);
    }
    exchange->rcode = HM_DNS_REFUSED;
    exchange->record = (struct hm_bytes){};
    return HM_DNS_REPLY;
}
