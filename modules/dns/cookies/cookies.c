/* Filter `cookies`: DNS cookies (RFC 7873), which show that a client's address is not spoofed.
 * Uses the format of RFC 9018 with a secret derived from the cluster key, so every DNS node
 * accepts the cookies of the others. */
#include <hivemind/dns.h>
#include <hivemind/keyed_hash.h>

#include <arpa/nameser.h>
#include <endian.h>

const struct hm_conf_schema hm_dns_cookies_schema = {
    .help =
        "Enables DNS cookies, which show that a client's address is not spoofed. `rrl` does not "
        "limit clients with a valid cookie. A cookie is valid on all nodes of the cluster."};

#define OPTION           10
#define CLIENT_SIZE      8
#define SERVER_SIZE      16 /* size of a server cookie: version, 3 reserved bytes, time, hash */
#define FULL_COOKIE_SIZE (CLIENT_SIZE + SERVER_SIZE)
#define HASH_AT          (FULL_COOKIE_SIZE - 8)
#define COOKIE_SIZE_MIN  16 /* minimum size of a client cookie plus any server cookie */
#define COOKIE_SIZE_MAX  40

/* RFC 9018, section 4.3, in seconds. */
#define AGE_MAX   3600
#define AHEAD_MAX 300
#define RENEW_AGE 1800

struct cookies {
    uint64_t key[2];
};

static void init_cookies(void *state, const struct hm_conf_node *,
                         const struct hm_dns_filter_environment *environment,
                         struct hm_conf_errors *)
{
    struct cookies *cookies = state;
    memcpy(cookies->key, environment->secret, sizeof cookies->key);
    cookies->key[0] = le64toh(cookies->key[0]);
    cookies->key[1] = le64toh(cookies->key[1]);
}

/* Hashes the fields of a cookie before the hash, and the client's address. */
static uint64_t hash_cookie(const struct cookies *cookies, const uint8_t *cookie,
                            const struct hm_addr *client)
{
    uint8_t text[HASH_AT + sizeof client->ip];
    size_t ip_size = client->family == 4 ? 4 : 16;
    memcpy(text, cookie, HASH_AT);
    memcpy(text + HASH_AT, client->ip, ip_size);
    return htole64(hm_siphash(cookies->key, (struct hm_bytes){text, HASH_AT + ip_size}));
}

/* Returns the age of a cookie in seconds, or -1 if it is expired or was not issued by this
 * cluster. */
static int32_t check_cookie(const struct cookies *cookies, struct hm_bytes cookie,
                            const struct hm_dns_exchange *exchange)
{
    uint32_t made;
    uint64_t hash;
    if (cookie.size != FULL_COOKIE_SIZE || cookie.data[CLIENT_SIZE] != 1) {
        return -1;
    }
    memcpy(&made, cookie.data + CLIENT_SIZE + 4, sizeof made);
    memcpy(&hash, cookie.data + HASH_AT, sizeof hash);
    int32_t age = (int32_t)((uint32_t)(exchange->time_ms / 1000) - be32toh(made));
    if (age > AGE_MAX || age < -AHEAD_MAX ||
        hash != hash_cookie(cookies, cookie.data, &exchange->client)) {
        return -1;
    }
    return age > 0 ? age : 0;
}

static enum hm_dns_filter_action handle_cookie(void *state, struct hm_dns_exchange *exchange)
{
    const struct cookies *cookies = state;
    struct hm_bytes cookie;
    if (!hm_dns_option(exchange, OPTION, &cookie)) {
        return HM_DNS_CONTINUE;
    }
    if (cookie.size != CLIENT_SIZE &&
        (cookie.size < COOKIE_SIZE_MIN || cookie.size > COOKIE_SIZE_MAX)) {
        exchange->rcode = ns_r_formerr; /* RFC 7873, section 5.2.2 */
        return HM_DNS_REPLY;
    }
    int32_t age = check_cookie(cookies, cookie, exchange);
    exchange->verified = exchange->verified || age >= 0;
    if (age >= 0 && age < RENEW_AGE) {
        (void)hm_dns_reply_option(exchange, OPTION, cookie);
        return HM_DNS_CONTINUE;
    }
    uint8_t fresh[FULL_COOKIE_SIZE] = {[CLIENT_SIZE] = 1};
    uint32_t now = htobe32((uint32_t)(exchange->time_ms / 1000));
    memcpy(fresh, cookie.data, CLIENT_SIZE);
    memcpy(fresh + CLIENT_SIZE + 4, &now, sizeof now);
    uint64_t hash = hash_cookie(cookies, fresh, &exchange->client);
    memcpy(fresh + HASH_AT, &hash, sizeof hash);
    (void)hm_dns_reply_option(exchange, OPTION, (struct hm_bytes){fresh, sizeof fresh});
    return HM_DNS_CONTINUE;
}

const struct hm_dns_filter hm_dns_cookies_filter = {
    .abi = HM_DNS_FILTER_ABI,
    .name = "cookies",
    .schema = &hm_dns_cookies_schema,
    .state_size = sizeof(struct cookies),
    .init = init_cookies,
    .query = handle_cookie,
};
