/* Routes for the tests of nginx's routing table. */
#pragma once

#include "ngx_hivemind/routing/table/table_writer.h"
#include "tests/unit/test.h"

static inline void draft_endpoint(struct hm_route_draft *draft, const char *addr, uint32_t weight,
                                  enum hm_table_state state)
{
    struct hm_table_endpoint endpoint = {
        .weight = weight, .state = state, .host = hm_name_of("host-1")};
    assert_true(hm_addr_parse(addr, 0, &endpoint.addr));
    hm_route_draft_add(draft, &endpoint, NULL, 0);
}

/* Publishes the service with the draft's content, and clears the draft. */
static inline enum hm_status put_service(struct hm_writer *writer, const char *name,
                                         struct hm_route_draft *draft)
{
    struct hm_name service = hm_name_of(name);
    struct hm_buf route = {0};
    hm_route_put_service(&route, &service, draft);
    enum hm_status status = hm_writer_put(writer, hm_buf_view(&route));
    hm_buf_fini(&route);
    hm_route_draft_fini(draft);
    return status;
}

static inline void put_vhost(struct hm_writer *writer, const char *name, const char *service)
{
    struct hm_name owner = hm_name_of(service);
    struct hm_buf route = {0};
    hm_route_put_vhost(&route, hm_bytes_of_text(name), &owner, 0, (struct hm_bytes){0});
    assert_int_equal(hm_writer_put(writer, hm_buf_view(&route)), HM_OK);
    hm_buf_fini(&route);
}

static inline struct hm_route_key key_of(enum hm_route_kind kind, const char *name)
{
    struct hm_route_key key;
    assert_true(hm_route_key_set(&key, kind, hm_bytes_of_text(name)));
    return key;
}

/* Returns false if the route does not exist. */
static inline bool find_route(const struct hm_table *table, enum hm_route_kind kind,
                              const char *name, struct hm_route *out)
{
    struct hm_table_reader reading;
    struct hm_route_key key = key_of(kind, name);
    assert_true(hm_table_begin(table, &reading));
    return hm_table_find(&reading, &key, out);
}
