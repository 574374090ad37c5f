/* The labels of services. Each label gives a service an additional name: a tag has the name
 * TAG.NAME.service.ZONE, and an instance with a separate address has a synthetic host. A service
 * can have thousands of labels, so the builder compares them with the labels of the previous build,
 * and rebuilds only the names that differ. */
#pragma once

#include "core/base/hash_index.h"
#include "core/base/ids.h"

enum hm_dns_label_kind { HM_DNS_LABEL_TAG, HM_DNS_LABEL_HOST };

struct hm_dns_label {
    struct hm_name name; /* compared without regard to case */
    enum hm_dns_label_kind kind;
    /* For a tag: a hash of all data of its instances that its records depend on; 0 after a splice.
     */
    uint64_t digest;
    uint32_t member_count; /* 0: a splice has removed the label */
    /* For a tag, while its service is being built: the end of the list of its instances in
     * hm_dns_service_snapshot.members. */
    uint32_t last_member;
};

/* The labels of one service. A zeroed struct is a valid empty set. */
struct hm_dns_labels {
    struct hm_dns_label *items;
    size_t count;
    struct hm_index by_name;
};

/* Returns the label, or NULL. */
const struct hm_dns_label *hm_dns_labels_find(const struct hm_dns_labels *labels,
                                              enum hm_dns_label_kind kind,
                                              const struct hm_name *name);
/* Returns the label, and first adds it if it is missing. The result is valid until the next call.
 */
struct hm_dns_label *hm_dns_labels_add(struct hm_dns_labels *labels, enum hm_dns_label_kind kind,
                                       const struct hm_name *name);
void hm_dns_labels_fini(struct hm_dns_labels *labels);

/* The labels of all services that have any. A zeroed struct is a valid empty table. */
struct hm_dns_label_table {
    struct hm_dns_labeled_service *items;
    size_t count;
    struct hm_index by_service;
};

/* Exchanges the stored labels of a service with `labels`. Either set may be empty. */
void hm_dns_label_table_swap(struct hm_dns_label_table *table, const struct hm_name *service,
                             struct hm_dns_labels *labels);
void hm_dns_label_table_fini(struct hm_dns_label_table *table);
