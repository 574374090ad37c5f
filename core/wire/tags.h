/* Tags of services and hosts: lists of labels, in which a long tag takes several. */
#pragma once

#include "core/wire/message.h"

/* The longest tag. One of more than HM_NAME_MAX bytes has no name in DNS and cannot be searched
 * for. */
#define HM_TAG_BYTES_MAX 255u

/* Is this a tag: 1 to HM_TAG_BYTES_MAX bytes of text without control characters? */
bool hm_tag_is_valid(struct hm_bytes tag);
#define HM_NO_TAG        " is not a tag: use 1 to 255 bytes of text without control characters"
#define HM_TOO_MANY_TAGS "more than %u tags, of which a long one counts as several"

/* Appends a valid tag to a list with room for HM_TAGS_MAX labels. False, and the list is as before:
 * there is no more room. */
HM_MUST_USE bool hm_tags_add(struct hm_label *tags, uint32_t *count, const char *text);

/* A service that is reached at another address than its host has this tag. Its host, name, port and
 * this address name the instance. */
#define HM_ADDRESS_TAG "own-address="
/* That address, with port 0; none: its host's. */
struct hm_addr hm_tags_address(const struct hm_label *tags, uint32_t count);

/* With the tag redirect=NAME the virtual host NAME of an instance leads to its first one. */
#define HM_REDIRECT_TAG "redirect="
/* Is there such a tag for this virtual host? Case and a last dot do not matter. */
bool hm_tags_redirect(const struct hm_label *tags, uint32_t count, struct hm_bytes vhost);

/* With tags allow=NETWORK,.. nginx shows the virtual hosts of an instance to these networks alone
 * (core/conf/networks.h). The rule stays with the names, until an instance has allow=any. */
#define HM_ALLOW_TAG "allow="
#define HM_ALLOW_ANY "any"
/* Returns the static error message for a tag that was renamed in release 1.0 (only=), or NULL. */
const char *hm_tag_renamed_error(struct hm_bytes tag);
/* The same for the first such tag of a list. */
const char *hm_tags_renamed_error(const struct hm_label *tags, uint32_t count);

enum hm_audience { HM_FOR_UNSAID, HM_FOR_ANYBODY, HM_FOR_LISTED };
/* For whom the tags say that an instance is. `list` gets the networks of all of them. The
 * former tag only= adds an invalid network, so that the virtual hosts deny all clients. */
enum hm_audience hm_tags_only(const struct hm_label *tags, uint32_t count, struct hm_buf *list);

/* Reads the tag at label `*at`, and moves `*at` behind it. False: there are no more. */
HM_MUST_USE bool hm_tags_next(const struct hm_label *tags, uint32_t count, uint32_t *at,
                              char out[HM_TAG_BYTES_MAX + 1]);
