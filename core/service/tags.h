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

/* The tag redirect=NAME redirects the virtual host NAME to the instance's first virtual host. */
#define HM_REDIRECT_TAG "redirect="
/* Returns true if the virtual host has a redirect tag, ignoring case and a trailing dot. */
bool hm_tags_redirect(const struct hm_label *tags, uint32_t count, struct hm_bytes vhost);

/* The tag allow=NETWORK,.. restricts an instance's virtual hosts in nginx to these networks
 * (core/conf/networks.h). The allowlist stays with the names until an instance has allow=any. */
#define HM_ALLOW_TAG "allow="
#define HM_ALLOW_ANY "any"
/* Returns the static error message for a tag that was renamed in release 1.0 (only=), or NULL. */
const char *hm_tag_renamed_error(struct hm_bytes tag);
/* Returns the error message for the first renamed tag in a list, or NULL. */
const char *hm_tags_renamed_error(const struct hm_label *tags, uint32_t count);

enum hm_site_access { HM_ACCESS_UNSPECIFIED, HM_ACCESS_PUBLIC, HM_ACCESS_ALLOWLIST };
/* Returns the access rule that the allow= tags specify, and writes their networks to `list`. The
 * former tag only= adds an invalid network, so that the virtual hosts deny all clients. */
enum hm_site_access hm_tags_site_access(const struct hm_label *tags, uint32_t count,
                                        struct hm_buf *list);

/* Reassembles the tag that starts at label `*at`, and advances `*at`. Returns false at the end. */
HM_MUST_USE bool hm_tags_next(const struct hm_label *tags, uint32_t count, uint32_t *at,
                              char out[HM_TAG_BYTES_MAX + 1]);
