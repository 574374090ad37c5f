/* What differs between the kinds of guarded block. A new kind is a row in block_kinds.c. */
#pragma once

#include "core/base/bytes.h"
#include "core/wire/message.h"
#include "modules/lib/client/block_hooks.h"

struct hm_block_template {
    const char *option; /* of `announce`, such as "--files"; the block's file records it */
    const char *value;  /* the option's value in advice, such as "DIR" */
    const char *tag;    /* the kind's instances have a tag that begins with this text */
    /* A sentence, without a final period, for a machine that has no nginx node. */
    const char *alternative;
    /* Appends the directives of the `server` block, and those of a location that decides whether
     * the block works. That location must return status 200 from nginx's content phase, so that
     * the request also passes the guard. Returns false after printing why there can be no block. */
    bool (*write_directives)(const struct hm_block_request *request, struct hm_buf *server,
                             struct hm_buf *readiness);
    /* Prints why that location has returned status 503 to the workers' `user`. May be nullptr if
     * the location cannot fail. */
    void (*report_unready)(const struct hm_block_request *request, const char *user);
    /* Prints warnings about a working block. May be nullptr. */
    void (*print_warnings)(const struct hm_block_request *request);
};

/* `kind` must not be HM_BLOCK_NONE. */
const struct hm_block_template *hm_block_get_template(enum hm_block_kind kind);
/* Returns the kind with this option, or HM_BLOCK_NONE. */
enum hm_block_kind hm_block_kind_of_option(const char *option);
/* Returns the kind of block that an instance with these tags needs, or HM_BLOCK_NONE. */
enum hm_block_kind hm_block_kind_of_tags(const struct hm_label *tags, uint32_t count);
