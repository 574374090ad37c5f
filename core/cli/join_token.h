/* Creates join tokens, for `hivemind token create` and `hivemind init`. */
#pragma once

#include "core/cli/cli.h"
#include "core/wire/token_text.h"

#define HM_TOKEN_ROLES_MAX  16u
#define HM_TOKEN_LINE_BYTES (HM_TOKEN_TEXT_BYTES + HM_ADDR_TEXT_BYTES)

/* Properties of a new token. All zero: one machine, within 24 hours, with any role. */
struct hm_token_wish {
    uint32_t uses;
    uint32_t lasts_ms;
    struct hm_label roles[HM_TOKEN_ROLES_MAX];
    uint32_t role_count;
    bool nginx;           /* found beside the roles of a machine */
    struct hm_id like;    /* of the member whose roles were taken */
    struct hm_addr addr;  /* of that member */
    struct hm_addr other; /* of an earlier one with its name and another key */
};

struct hm_made_token {
    char text[HM_TOKEN_LINE_BYTES]; /* "hm1-...@10.0.0.1"; secret, so the caller wipes it */
    uint32_t id;
    uint64_t index; /* index of its event */
    bool loopback;  /* the address is only reachable from this machine */
};

/* Takes the roles of a member if it is the machine `name`, or its nginx, which is a member of its
 * own. Later members of this name replace earlier ones. */
void hm_token_take_roles(struct hm_token_wish *wish, const char *name,
                         const struct hm_member *member);
/* Creates a token through the node; only root and the node's user may. Returns EXIT_OK, or the exit
 * code after printing the reason. */
int hm_token_make(struct hm_client *client, const struct hm_token_wish *wish,
                  struct hm_made_token *out);
