/* The tag of an instance whose port is a relay to an application on loopback (`announce --to`).
 * The tag moves the host's health checks to the application. No nginx connects to the address in
 * the tag: only the relay's block, which root has written, can direct nginx to a loopback port. */
#pragma once

#include "core/service/tags/tags.h"

#define HM_RELAY_TAG HM_RESERVED_TAG_PREFIX "to="
/* The tag's value for a Unix socket, whose path stays on its machine. */
#define HM_RELAY_TO_SOCKET "unix"

/* Parses IP:PORT. Returns false, with `out` unchanged, unless the address is a loopback address and
 * the port is not 0. */
[[nodiscard]] bool hm_relay_target_parse(const char *text, struct hm_addr *out);

/* Returns the value of the first HM_RELAY_TAG, borrowed from `tags`, or "" without such a tag. */
[[nodiscard]] const char *hm_tags_relay_text(const struct hm_label *tags, uint32_t count);

/* Returns true if the nginx of the instance's machine provides the instance: a relay or a
 * directory. Such an instance has only the member address of its host. The block admits only the
 * member addresses of other nginx nodes, and a connection to another network would have another
 * source. */
[[nodiscard]] bool hm_tags_have_block(const struct hm_label *tags, uint32_t count);

/* Returns the relay's target, or the zero address if the tag is missing or names no port. */
[[nodiscard]] struct hm_addr hm_tags_relay_target(const struct hm_label *tags, uint32_t count);

/* Returns the address at which the application of an instance listens, as seen from the instance's
 * own machine: the relay's target, or else `announced`. */
[[nodiscard]] struct hm_addr hm_tags_application_address(const struct hm_label *tags,
                                                         uint32_t count,
                                                         const struct hm_addr *announced);

/* Identifies the application behind an instance, for the rules about shared and lost ports. */
struct hm_application {
    struct hm_addr announced;
    struct hm_addr listener; /* see hm_tags_application_address */
};

[[nodiscard]] struct hm_application hm_tags_application(const struct hm_label *tags, uint32_t count,
                                                        const struct hm_addr *announced);

/* Returns true if two instances of one host lead to the same port. An application may listen on all
 * addresses, so a relay's target also matches the host's address, and the other family's loopback.
 */
[[nodiscard]] bool hm_application_is_shared(const struct hm_application *a,
                                            const struct hm_application *b);
