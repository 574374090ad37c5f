/* How an announced service is checked is one of its tags, as "check=tcp": so it is stored, restored
 * and known wherever the service is. A service with several of these tags is healthy when all
 * checks pass. */
#pragma once

#include "core/wire/tags.h"

#define HM_CHECK_TAG "check="
/* Ends the id in the tag, so no id may contain it. */
#define HM_CHECK_NAME " name="
/* Begins the id of a told check that marks a service as that of a container. */
#define HM_CHECK_CONTAINER "container "

enum hm_check_what { HM_CHECK_HTTP, HM_CHECK_HTTPS, HM_CHECK_TCP, HM_CHECK_TOLD, HM_CHECK_NONE };

/* Written as WHAT[:PORT][/PATH], and further fields as " every=10000". WHAT is `none`, `tcp`,
 * `told`, `https`, or nothing for HTTP. */
struct hm_check_tag {
    enum hm_check_what what;
    uint32_t port;       /* 0: that of the service */
    uint32_t every_ms;   /* of `told`: it has failed unless it is told so often, 0: it is told only
                            when something has changed; of others 0: the default */
    uint32_t timeout_ms; /* 0: the default */
    uint32_t fall;       /* failures in a row after which it counts as failing; 0: the default */
    uint32_t gone_ms;    /* the service ends when the check has failed for so long; 0: never */
    uint32_t here;       /* 1: the program listens on the loopback address */
    char path[HM_TAG_BYTES_MAX + 1]; /* empty: none */
    char id[HM_TAG_BYTES_MAX + 1];   /* which of several checks; may be empty */
    char name[HM_TAG_BYTES_MAX + 1]; /* for people; left out if the tag has no room for it */
};

/* Reads what stands behind HM_CHECK_TAG. False: it is no check. */
HM_MUST_USE bool hm_check_tag_read(const char *text, struct hm_check_tag *out);
/* Appends the whole tag. */
void hm_check_tag_write(const struct hm_check_tag *check, struct hm_buf *out);
