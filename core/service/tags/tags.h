/* Tags of services and hosts. Tags are stored in a list of labels; a long tag spans several. */
#pragma once

#include "core/wire/message.h"

/* The maximum size of a tag. A tag longer than HM_NAME_MAX has no DNS name and is not
 * searchable. */
#define HM_TAG_BYTES_MAX 255u

/* The prefix of the tags that carry the settings. */
#define HM_RESERVED_TAG_PREFIX "hivemind."

/* Returns true if `tag` is 1 to HM_TAG_BYTES_MAX bytes of text without control characters. */
bool hm_tag_is_valid(struct hm_bytes tag);
#define HM_NO_TAG        " is not a tag: use 1 to 255 bytes of text without control characters"
#define HM_TOO_MANY_TAGS "more than %u tags, of which a long one counts as several"

/* Appends a valid tag to a list with a capacity of HM_TAGS_MAX labels. Returns false, with
 * `*count` unchanged, if the tag does not fit. */
HM_MUST_USE bool hm_tags_add(struct hm_label *tags, uint32_t *count, const char *text);

/* The tag of a service whose address differs from its host's address. The host, name, port and
 * this address identify the instance. */
#define HM_ADDRESS_TAG "own-address="
/* Returns the address in HM_ADDRESS_TAG with port 0, or the zero address if there is no such
 * tag. */
struct hm_addr hm_tags_address(const struct hm_label *tags, uint32_t count);

/* The tag of an instance that listens on a UDP port. Its SRV record is below _udp, not _tcp. */
#define HM_UDP_TAG "udp"
/* Together with HM_UDP_TAG: the instance uses both protocols, and has both SRV records. */
#define HM_TCP_TAG "tcp"

/* The prefix of HM_INTERNAL_TAG (site_selection.h), and of the allowlists of release 1.3. */
#define HM_ALLOW_TAG "allow="
/* The allowlist that admits all clients. */
#define HM_ALLOW_ANY "any"

/* Reassembles the tag that starts at label `*at`, and advances `*at`. Returns false at the end. */
HM_MUST_USE bool hm_tags_next(const struct hm_label *tags, uint32_t count, uint32_t *at,
                              char out[HM_TAG_BYTES_MAX + 1]);
