/* The codes and limits of a service_summaries_query, and the client's side of its response. The
 * values of the enums appear in messages, so they never change. */
#pragma once

#include "core/service/instance_pager.h"

/* The status field with the committed feature level. A client sends the query from HM_FEATURE_3_1,
 * because the node may forward the query. Nodes of release 3.0 do not have the field. */
#define HM_FEATURE_STATUS_FIELD "feature"

/* Capacity of each list of names in the query. */
static constexpr size_t HM_SUMMARY_NAMES_MAX = 4096;
/* The first instances of a service that do not work are never omitted, so that a problem can name
 * this many. */
static constexpr size_t HM_FAULTY_NAMED_MAX = 4;

enum hm_summary_scope : uint8_t {
    HM_SUMMARY_SCOPE_NAMED,
    HM_SUMMARY_SCOPE_UNWELL, /* see core/node/catalog/unwell_services.h */
    HM_SUMMARY_SCOPE_ALL,
};

enum hm_summary_detail : uint8_t {
    HM_SUMMARY_DETAIL_NAMED,
    HM_SUMMARY_DETAIL_UNUSUAL, /* only healthy instances that receive traffic are omitted */
    HM_SUMMARY_DETAIL_ALL,
};

/* A page of summaries, with one item for each address of each example. */
struct hm_summary_page {
    struct hm_instances_reply examples; /* its status is not HM_OK if the listing is incomplete */
    /* For each example, the number of similar instances that were omitted. nullptr: none were. */
    const uint32_t *omitted_counts;
};

/* Like hm_instance_pager_accept, for the response to a service_summaries_query whose cursor was
 * that of the pager. The result points into `reply` and `arena`. */
[[nodiscard]] struct hm_summary_page
hm_summary_page_accept(struct hm_instance_pager *pager, const struct hm_service_summaries *reply,
                       struct hm_arena *arena);
