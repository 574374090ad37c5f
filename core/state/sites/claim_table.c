#include "core/state/sites/claim_table.h"

#include "core/base/memory.h"

/* Fixed overhead charged for a claim in addition to its key. This is not a sizeof, because all
 * nodes must compute the same total. */
#define CLAIM_BYTES 256u

struct hm_claimant {
    struct hm_id host;
    struct hm_claim *list;
    uint32_t count;
};

struct hm_claim_hosts {
    struct hm_claim claim; /* owns its key */
    /* The hosts with this claim, sorted. A host that has the claim twice is listed twice. */
    struct hm_id *hosts;
    size_t host_count;
};

/* ---- claims by key ---- */

/* Returns the index of the next entry of `wanted` with this key, or HM_INDEX_END. Start with
 * `*cursor` set to 0. */
static uint32_t next_wanted(const struct hm_claims *claims, struct hm_bytes key, size_t *cursor)
{
    uint32_t at;
    do {
        at = hm_index_next(&claims->by_key, hm_hash(0, key), cursor);
    } while (at != HM_INDEX_END && !hm_bytes_equal(claims->wanted[at].claim.key, key));
    return at;
}

static uint32_t find_wanted(const struct hm_claims *claims, struct hm_bytes key,
                            const struct hm_name *owner)
{
    return HM_INDEX_FIND(&claims->by_key, hm_hash(0, key), at,
                         hm_bytes_equal(claims->wanted[at].claim.key, key) &&
                             hm_name_equal(&claims->wanted[at].claim.owner, owner));
}

static size_t find_host(const struct hm_claim_hosts *wanted, const struct hm_id *host)
{
    return HM_SEARCH(wanted->host_count, at, hm_id_compare(&wanted->hosts[at], host) < 0);
}

static void add_wanted(struct hm_claims *claims, const struct hm_id *host,
                       const struct hm_claim *claim)
{
    uint32_t at = find_wanted(claims, claim->key, &claim->owner);
    if (at == HM_INDEX_END) {
        at = (uint32_t)claims->wanted_count;
        HM_APPEND(claims->wanted, claims->wanted_count) = (struct hm_claim_hosts){
            .claim = {.key = hm_bytes_copy(claim->key), .owner = claim->owner}};
        hm_index_add(&claims->by_key, hm_hash(0, claim->key), at);
    }
    struct hm_claim_hosts *wanted = &claims->wanted[at];
    size_t position = find_host(wanted, host);
    HM_INSERT(wanted->hosts, wanted->host_count, position) = *host;
}

static void remove_wanted(struct hm_claims *claims, const struct hm_id *host,
                          const struct hm_claim *claim)
{
    uint32_t at = find_wanted(claims, claim->key, &claim->owner);
    struct hm_claim_hosts *wanted = &claims->wanted[at];
    size_t position = find_host(wanted, host);
    HM_REMOVE(wanted->hosts, wanted->host_count, position, 1);
    if (wanted->host_count > 0) {
        return;
    }
    hm_free(wanted->hosts);
    uint32_t last = (uint32_t)--claims->wanted_count;
    struct hm_bytes key = claims->wanted[at].claim.key;
    hm_index_remove(&claims->by_key, hm_hash(0, key), at);
    hm_index_move(&claims->by_key, hm_hash(0, claims->wanted[last].claim.key), last, at);
    claims->wanted[at] = claims->wanted[last];
    hm_bytes_free(key);
}

/* ---- claims by host ---- */

size_t hm_claims_bytes(const struct hm_claim *list, uint32_t count)
{
    return HM_SUM(list, count, claim, CLAIM_BYTES + claim->key.size);
}

static struct hm_claimant *find_claims(const struct hm_claims *claims, const struct hm_id *host)
{
    uint32_t at = HM_INDEX_FIND(&claims->by_host, hm_hash_id(0, host), slot,
                                hm_id_equal(&claims->hosts[slot].host, host));
    return at == HM_INDEX_END ? NULL : &claims->hosts[at];
}

static void clear_claims(struct hm_claimant *claimed)
{
    HM_FREE_ALL(claimed->list, claimed->count, claim, hm_bytes_free(claim->key));
}

static void forget_claims(struct hm_claims *claims, struct hm_claimant *claimed)
{
    uint32_t at = (uint32_t)(claimed - claims->hosts);
    uint32_t last = (uint32_t)--claims->count;
    claims->bytes -= hm_claims_bytes(claimed->list, claimed->count);
    for (uint32_t i = 0; i < claimed->count; i++) {
        remove_wanted(claims, &claimed->host, &claimed->list[i]);
    }
    hm_index_remove(&claims->by_host, hm_hash_id(0, &claimed->host), at);
    clear_claims(claimed);
    *claimed = claims->hosts[last];
    hm_index_move(&claims->by_host, hm_hash_id(0, &claimed->host), last, at);
}

static bool has_same_claims(const struct hm_claimant *claimed, const struct hm_claim *list,
                            uint32_t count)
{
    bool is_same = claimed->count == count;
    for (uint32_t i = 0; i < count && is_same; i++) {
        is_same = hm_bytes_equal(claimed->list[i].key, list[i].key) &&
                  hm_name_equal(&claimed->list[i].owner, &list[i].owner);
    }
    return is_same;
}

void hm_claims_set(struct hm_claims *claims, const struct hm_id *host, const struct hm_claim *list,
                   uint32_t count)
{
    struct hm_claimant *claimed = find_claims(claims, host);
    if (claimed && has_same_claims(claimed, list, count)) {
        return;
    }
    if (claimed) {
        forget_claims(claims, claimed);
    }
    if (count == 0) {
        return;
    }
    claims->bytes += hm_claims_bytes(list, count);
    hm_index_add(&claims->by_host, hm_hash_id(0, host), (uint32_t)claims->count);
    claimed = &HM_APPEND(claims->hosts, claims->count);
    *claimed = (struct hm_claimant){
        .host = *host, .list = hm_alloc(count, sizeof *claimed->list), .count = count};
    for (uint32_t i = 0; i < count; i++) {
        claimed->list[i] =
            (struct hm_claim){.key = hm_bytes_copy(list[i].key), .owner = list[i].owner};
        add_wanted(claims, host, &list[i]);
    }
}

bool hm_claims_held(const struct hm_claims *claims, struct hm_bytes key,
                    const struct hm_name *owner)
{
    return find_wanted(claims, key, owner) != HM_INDEX_END;
}

static const struct hm_claim *find_claim(const struct hm_claimant *claimed, struct hm_bytes key)
{
    return HM_FIND(claimed->list, claimed->count, claim, hm_bytes_equal(claim->key, key));
}

bool hm_claims_next_owner(const struct hm_claims *claims, struct hm_bytes key,
                          struct hm_name *owner)
{
    const struct hm_id *lowest = NULL;
    size_t cursor = 0;
    for (uint32_t at; (at = next_wanted(claims, key, &cursor)) != HM_INDEX_END;) {
        const struct hm_id *first = &claims->wanted[at].hosts[0];
        if (!lowest || hm_id_compare(first, lowest) < 0) {
            lowest = first;
        }
    }
    if (lowest) {
        *owner = find_claim(find_claims(claims, lowest), key)->owner;
    }
    return lowest != NULL;
}

const struct hm_claim *hm_claims_of(const struct hm_claims *claims, const struct hm_id *host,
                                    uint32_t *count)
{
    const struct hm_claimant *claimed = find_claims(claims, host);
    *count = claimed ? claimed->count : 0;
    return claimed ? claimed->list : NULL;
}

static int by_host(const void *a, const void *b)
{
    const struct hm_host_claims *left = a;
    const struct hm_host_claims *right = b;
    return hm_id_compare(&left->host, &right->host);
}

void hm_claims_list(const struct hm_claims *claims, struct hm_arena *arena,
                    struct hm_host_claims **out, uint32_t *count)
{
    struct hm_host_claims *list = hm_arena_alloc(arena, claims->count, sizeof *list);
    for (size_t i = 0; i < claims->count; i++) {
        list[i] = (struct hm_host_claims){.host = claims->hosts[i].host,
                                          .claims = claims->hosts[i].list,
                                          .claims_count = claims->hosts[i].count};
    }
    /* Sorted, so that a snapshot has the same bytes on every node. */
    HM_SORT(list, claims->count, by_host);
    *out = list;
    *count = (uint32_t)claims->count;
}

void hm_claims_fini(struct hm_claims *claims)
{
    HM_FREE_ALL(claims->hosts, claims->count, claimed, clear_claims(claimed));
    HM_EACH(claims->wanted, claims->wanted_count, one) {
        hm_bytes_free(one->claim.key);
        hm_free(one->hosts);
    }
    hm_free(claims->wanted);
    hm_index_fini(&claims->by_host);
    hm_index_fini(&claims->by_key);
    *claims = (struct hm_claims){0};
}
