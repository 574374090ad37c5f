/* Creates join tokens, for `hivemind token create` and `hivemind init`. */
#pragma once

#include "core/crypto/offline_token.h"
#include "core/plugin_host/command_line/cli.h"

#define HM_TOKEN_ROLES_MAX  16u
#define HM_TOKEN_LINE_BYTES (HM_TOKEN_TEXT_BYTES + HM_ADDR_TEXT_BYTES)

/* More DNS servers add little availability, and each receives every change in the cluster. */
#define HM_DNS_SERVERS_TARGET 5u

/* Properties of a new token. All zero: one machine, within 24 hours, with the default roles. An
 * offline token is valid for a year by default. Offline and ephemeral tokens have unlimited uses by
 * default, unless they give role control. */
struct hm_token_spec {
    uint32_t uses;
    bool is_unlimited;
    bool is_ephemeral;
    uint64_t lifetime_ms;
    struct hm_name name;
    struct hm_label roles[HM_TOKEN_ROLES_MAX];
    uint32_t role_count;
    bool has_names;
    struct hm_bytes names; /* with `has_names`: a valid name list, or HM_NAMES_ANY */
    bool nginx;            /* the machine also has an nginx node */
    struct hm_id like;     /* the member whose roles were copied */
};

struct hm_created_token {
    char text[HM_TOKEN_LINE_BYTES]; /* "hm1-...@10.0.0.1"; secret, so the caller wipes it */
    uint32_t id;
    uint64_t index; /* index of the event that created the token */
    bool loopback;  /* the address is only reachable from this machine */
};

/* Copies the roles of `member` if it is the machine `name` or that machine's nginx node. A later
 * member with the same name replaces an earlier one. */
void hm_token_copy_roles(struct hm_token_spec *spec, const char *name,
                         const struct hm_member *member);
/* Creates a token through the node; only root and the node's user may. Returns EXIT_OK, or the exit
 * code after printing the reason. */
int hm_token_make(struct hm_client *client, const struct hm_token_spec *spec,
                  struct hm_created_token *out);
/* Creates an offline token, signed with the root key. Returns an exit code, like
 * hm_token_make(). */
int hm_token_make_offline(const struct hm_root_key *root, const struct hm_token_spec *spec,
                          struct hm_created_token *out);
/* Returns the number of DNS servers that the node knows, or 0 if the node does not respond. Stores
 * whether the node is one of them in `includes_self`. */
size_t hm_token_count_dns_servers(struct hm_client *client, bool *includes_self);
/* Revokes all machines that a token admitted, and prints the result (authorization_commands.c).
 * Returns the exit code. */
int hm_revoke_members_of(struct hm_invocation *invocation, uint32_t token);
