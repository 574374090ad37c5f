/* The record format for floating IP addresses: addresses that a role assigns to one host at a time.
 * The role keeps one record per address in its scope ROLE.addresses. The key is the address as
 * hm_addr_format_ip prints it. Other plugins read these records without linking to the role; for
 * example, the DNS server returns a floating address only while a live member holds it. */
#ifndef HIVEMIND_FLOATING_ADDRESS_H
#define HIVEMIND_FLOATING_ADDRESS_H

#include <hivemind/module.h>

#ifdef __cplusplus
extern "C" {
#endif

#define HM_FLOATING_SCOPE_SUFFIX ".addresses"
#define HM_FLOATING_UNASSIGNED   "-" /* the holder of an address that no host has */

/* A role must mark the floating addresses that it assigns, so that the node never advertises one as
 * its own address. An IPv4 address gets a label that ends with this suffix. An IPv6 address is a
 * deprecated /128 address. */
#define HM_FLOATING_LABEL ":vip"

struct hm_floating_address {
    struct hm_name service; /* the address is assigned to a healthy host of this service */
    struct hm_name holder;  /* lower-case name of that host, or HM_FLOATING_UNASSIGNED */
};

/* Returns the scope name ROLE + `suffix`, or an empty name if it would exceed HM_NAME_MAX. */
static inline struct hm_name hm_scope_of_role(const char *role, const char *suffix)
{
    struct hm_name scope;
    size_t role_size = strlen(role);
    size_t suffix_size = strlen(suffix);
    memset(&scope, 0, sizeof scope);
    if (role_size + suffix_size <= HM_NAME_MAX) {
        memcpy(scope.text, role, role_size);
        memcpy(scope.text + role_size, suffix, suffix_size);
        scope.size = (uint8_t)(role_size + suffix_size);
    }
    return scope;
}

/* Appends a name to a record value: one byte for the size, then the text. */
static inline void hm_record_put_name(struct hm_buf *out, const struct hm_name *name)
{
    hm_buf_append(out, &name->size, 1);
    hm_buf_append(out, name->text, name->size);
}

/* Reads a name that hm_record_put_name wrote, and advances `rest`. Returns false if the name is
 * truncated or has characters other than letters, digits, '-', '_' and '.', so that a valid name is
 * safe to print in a shell command. */
static inline bool hm_record_get_name(struct hm_bytes *rest, struct hm_name *out)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    if (rest->size == 0 || rest->data[0] >= rest->size ||
        !hm_name_set(out, (const char *)rest->data + 1, rest->data[0])) {
        return false;
    }
    rest->data += 1u + out->size;
    rest->size -= 1u + out->size;
    return strspn(out->text, allowed) == out->size;
}

/* Appends the record value to `out`: the service, then the holder. */
static inline void hm_floating_address_encode(const struct hm_floating_address *address,
                                              struct hm_buf *out)
{
    hm_record_put_name(out, &address->service);
    hm_record_put_name(out, &address->holder);
}

/* Parses an untrusted record value. Returns false if the record is invalid and must be ignored;
 * `out` may then have changed. */
HM_MUST_USE static inline bool hm_floating_address_decode(struct hm_bytes value,
                                                          struct hm_floating_address *out)
{
    bool is_complete = hm_record_get_name(&value, &out->service) &&
                       hm_record_get_name(&value, &out->holder) && value.size == 0;
    return is_complete && out->service.size > 0 && out->holder.size > 0;
}

#ifdef __cplusplus
}
#endif

#endif
