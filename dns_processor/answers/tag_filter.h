/* The zone setting `show`, a tag filter: the zone publishes only services and hosts with one of
 * the tags, so that a public zone does not reveal internal names. */
#pragma once

#include "core/conf/tree.h"

/* Name of the committed option (zone_options.h). Its value has a line "tag WORD" for each tag,
 * sorted. */
#define HM_DNS_OPTION_SHOW "show"

#define HM_DNS_FILTER_TAGS_MAX 8u

/* A zeroed struct publishes all services and hosts. */
struct hm_dns_tag_filter {
    bool limited; /* the filter is enabled */
    /* Number of `tags`; 0 with `limited`: the committed filter is invalid, so nothing is
     * published. */
    uint32_t count;
    struct hm_name tags[HM_DNS_FILTER_TAGS_MAX]; /* in lower case, sorted */
};

/* Returns true if the filter accepts an object with these tags. Ignores case. */
bool hm_dns_tag_filter_accepts(const struct hm_dns_tag_filter *tag_filter,
                               const struct hm_name *tags, uint32_t count);

extern const struct hm_conf_schema hm_dns_show_schema;
/* Returns true if a configured zone publishes services, hosts and virtual hosts. */
bool hm_dns_has_cluster(const struct hm_conf_node *zone);
/* Validates `show` and encodes it as an option value. Callback for hm_dns_options.read. */
void hm_dns_show_option(const struct hm_conf_node *zone, struct hm_buf *value,
                        struct hm_conf_errors *errors);
/* Parses the option value. Returns false and leaves `out` unchanged if the format is unknown. */
HM_MUST_USE bool hm_dns_tag_filter_parse(struct hm_bytes value, struct hm_dns_tag_filter *out);
