/* Requests to a role: a role, a number and bytes, sent as message role_ask. */
#pragma once

#include "core/wire/message.h"

/* The longest question, and the longest answer. */
#define HM_ROLE_ASK_BYTES_MAX (1u << 20)

/* What `hivemind announce` asks role dns: the service that was announced, and its virtual hosts,
 * one per line. The answer is lines for people: what does not work any more as these names were
 * taken. */
#define HM_ROLE_ASK_ANNOUNCED 32u

/* What it asks before, with the same names: the answer is lines for people, why virtual hosts are
 * refused. */
#define HM_ROLE_ASK_CLAIMS 33u

/* How transfers of DNS zones stand on all dns nodes: a list in JSON
 * (dns_processor/role/transfers/transfer_states.h), each with its `node`. A dns node that asks is
 * told of the asked one alone. */
#define HM_ROLE_ASK_TRANSFERS 9u

/* The answers to DNS queries for sites (virtual hosts) in the zones of a dns node: a list in JSON
 * of what GET /dns/why/{name} tells, at most 64. */
#define HM_ROLE_ASK_SITES 34u

/* What nodes of role nginx ask it for a certificate: "add NAME TEXT" and "remove NAME TEXT" change
 * the TXT records at _acme-challenge.NAME, by which an authority sees who has the name; "remove
 * NAME" removes all of them. The answer has the index of the change. */
#define HM_ROLE_ASK_PROVE 35u

/* Do all DNS servers answer as of an index, in digits? If not, the reason names those that do not.
 * A dns node that asks is told of the asked one alone. */
#define HM_ROLE_ASK_SERVED 36u

/* The first DNS zone that not all live dns nodes serve, in a list in JSON: `zone`, `has` ("none":
 * none of them does) and `lacks` with names of nodes, and `more`, how many other zones are so. */
#define HM_ROLE_ASK_UNEVEN 37u

/* Between dns nodes: the secret that seals their keys (core/roles/shared_secret.h). */
#define HM_ROLE_ASK_DNS_SECRET 17u

/* The VIPs, as role vip knows them: a list in JSON with `address`, `service` and `host`. */
#define HM_ROLE_ASK_VIPS 1u

/* The service that `hivemind init` announces for nginx. */
#define HM_SITES_SERVICE "nginx-sites"
#define HM_SITES_PORT    80u /* to which browsers go */

/* What role nginx is asked about certificates, whose keys its nodes alone can read. */
#define HM_NGINX_ROLE "nginx"
/* Stands among the roles of an nginx that serves no sites of the cluster. */
#define HM_NGINX_NO_SITES "no-sites"
enum hm_nginx_ask {
    HM_NGINX_ASK_SECRET = 1, /* between nodes of the role (core/roles/shared_secret.h) */
    /* A list in JSON: `site`, `issuer`, `until`, `state`, the command `fix` if somebody has to
     * act, and `ends` in Unix seconds; 0: there is no certificate yet. */
    HM_NGINX_ASK_CERTIFICATES,
    HM_NGINX_ASK_PUBLIC_KEY, /* the public key that seals what is added */
    HM_NGINX_ASK_EXPORT, /* a site; the answer is PEM text, for root on this machine alone. No site:
                            the authorities' URLs, and the key of the ACME account */
    /* For those that may change what others have: */
    HM_NGINX_ASK_ADD,    /* sealed PEM text; the answer lists what was added */
    HM_NGINX_ASK_REMOVE, /* a site; none: the account, and the next order makes another */
    HM_NGINX_ASK_SITES,  /* as the next one; the answer has the sites, a line each */
    HM_NGINX_ASK_SWITCH, /* "URL ZONE": which authority is asked; "off ZONE": none */
    HM_NGINX_ASK_RENEW,  /* a site whose certificate the cluster orders */
};

/* The key of a status fact about data that would be lost with this machine: `leave` is refused. */
#define HM_FACT_ONLY_HERE "unreplicated"
/* Begins the keys of facts that `hivemind doctor` reports, such as "failing dataset blog". The
 * value is a sentence, and behind the first "; " the command that helps (hm_text_put_finding). */
#define HM_FACT_FAILING "failing "

/* What role store is asked. */
#define HM_STORE_ROLE  "store"
#define HM_STORE_SCOPE "datasets" /* a record for each, message dataset */
enum hm_store_ask {
    HM_STORE_ASK_WRITE = 1, /* store_write; the answer is JSON, as are the next three */
    HM_STORE_ASK_READ,      /* store_read */
    HM_STORE_ASK_MANAGE,    /* store_manage; no body: remove a replica of the asked node, if there
                               is another one */
    HM_STORE_ASK_STATUS,    /* no body */
    HM_STORE_ASK_PUSH,      /* store_push; answered when the changes are on disk */
    HM_STORE_ASK_PULL,      /* store_pull; the answer is store_pulled */
    /* Added to what is passed on for a plain host. It is the lowest number that is added. */
    HM_STORE_ASK_FOR_HOST = 32,
    HM_STORE_ASK_PASSED = 64, /* added to what a node without a replica passes on to one */
    /* Added to a write that is passed on: it may be made until a time by the clock of the replica,
     * which each of its answers has as `index`. Its last 24 bits, in milliseconds, are above these
     * eight; 0: the asker does not know the clock, and the refusal tells it. */
    HM_STORE_ASK_UNTIL = 128,
};

/* Reads a request to a role; false when `message` is none. */
bool hm_role_ask_unwrap(const struct hm_message *message, struct hm_role_ask *out);

/* Does it ask for the secret of role dns or nginx? */
bool hm_role_ask_is_for_secret(const struct hm_role_ask *ask);

/* Is it one that counts by the role of the asking node, and that no command sends? These ask for a
 * secret, drain another host, prove a name to an authority, or speak as a replica. */
bool hm_role_ask_is_between_nodes(const struct hm_role_ask *ask);

/* Returns `answer`, or a refusal if its data exceed HM_ROLE_ASK_BYTES_MAX. Who receives an answer
 * checks that, too: an intruder sends more, and as JSON it takes a hundred times as much memory. */
struct hm_answer hm_role_answer_bounded(struct hm_answer answer);

/* Makes the message that brings a request to the registry of names: as an entry of its log, or as a
 * query. `bytes` (empty) takes `body`, encoded, and must live as long as `out`. */
void hm_names_ask_wrap(const struct hm_message *body, struct hm_buf *bytes, struct hm_message *out);
