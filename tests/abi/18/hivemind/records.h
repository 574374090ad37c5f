/* Helpers with which a role reads its records, updates them with compare-and-swap, and finds the
 * members that have a role. They require HM_FEEDS_STATE. */
#ifndef HIVEMIND_RECORDS_H
#define HIVEMIND_RECORDS_H

#include <hivemind/base.h>
#include <hivemind/module.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Returns the record, or NULL if it does not exist. */
static inline const struct hm_module_record *hm_role_record(const struct hm_module_ctx *ctx,
                                                            const char *scope, struct hm_bytes key)
{
    struct hm_name name = hm_name_of(scope);
    return hm_module_find_record(hm_module_records(ctx), &name, key);
}

/* Decodes a record of HM_SCOPE_CONSUMERS, and returns true if the member has `role`. Sets `addr`
 * to the member's address, or to none if the member has failed. */
bool hm_consumer_has_role(const struct hm_module_record *record, const char *role,
                          struct hm_addr *addr);

/* Returns true if `record` describes a live member with `role`. */
static inline bool hm_consumer_is_live(const struct hm_module_record *record, const char *role)
{
    struct hm_addr addr;
    return record && hm_consumer_has_role(record, role, &addr) && !hm_addr_is_none(&addr);
}

/* Returns true if a live member with this lower-case name has `role`. */
static inline bool hm_role_has_member(const struct hm_module_ctx *ctx, const char *role,
                                      const struct hm_name *name)
{
    return hm_consumer_is_live(hm_role_record(ctx, HM_SCOPE_CONSUMERS, hm_name_bytes(name)), role);
}

/* Iterates over a scope. Start with *cursor = 0. Returns NULL at the end. */
static inline const struct hm_module_record *hm_role_next_record(const struct hm_module_ctx *ctx,
                                                                 const char *scope, size_t *cursor)
{
    struct hm_name name = hm_name_of(scope);
    const struct hm_records *records = hm_module_records(ctx);
    size_t first = hm_module_records_after(records, &name, (struct hm_bytes){0});
    return hm_module_record_at(records, &name, first + (*cursor)++);
}

/* Writes the record, or deletes it if `value` is empty, provided that it was last changed at
 * `index` (0: it must not exist). Returns the write id. */
static inline uint64_t hm_role_write(struct hm_module_ctx *ctx, const char *scope,
                                     struct hm_bytes key, uint64_t index, struct hm_bytes value,
                                     hm_ms timeout_ms)
{
    struct hm_module_condition same = {hm_name_of(scope), key, index};
    struct hm_module_change change = {same.scope, key, value.size > 0, value};
    struct hm_module_write request = {&same, 1, &change, 1};
    return hm_module_write(ctx, &request, hm_module_now(ctx) + timeout_ms);
}

#ifdef __cplusplus
}
#endif

#endif
