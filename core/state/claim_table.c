#include "core/state/claim_table.h"

#include "core/base/hash.h"
#include "core/base/memory.h"

/* Fixed overhead charged for a claim in addition to its key. This is not a sizeof, because all
 * nodes must compute the same total. */
#define CLAIM_BYTES 256u

struct hm_claimed {
    struct hm_id host;
    struct hm_claim *list;
    uint32_t count;
};

struct hm_wanted {
    struct hm_claim claim; /* owns its key */
    /* Reference count. Several hosts may have the same claim, and one host may have it twice. */
    size_t times;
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

static void add_wanted(struct hm_claims *claims, const struct hm_claim *claim)
{
    uint32_t at = find_wanted(claims, claim->key, &claim->owner);
    if (at == HM_INDEX_END) {
        at = (uint32_t)claims->wanted_count;
        HM_APPEND(claims->wanted, claims->wanted_count) =
            (struct hm_wanted){.claim = {.key = hm_bytes_copy(claim->key), .owner = claim->owner}};
        hm_index_add(&claims->by_key, hm_hash(0, claim->key), at);
    }
    claims->wanted[at].times++;
}

static void want_no_more(struct hm_claims *claims, const struct hm_claim *claim)
{
    uint32_t at = find_wanted(claims, claim->key, &claim->owner);
    if (--claims->wanted[at].times > 0) {
        return;
    }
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

static struct hm_claimed *find_claims(const struct hm_claims *claims, const struct hm_id *host)
{
    uint32_t at = HM_INDEX_FIND(&claims->by_host, hm_hash_id(0, host), slot,
                                hm_id_equal(&claims->hosts[slot].host, host));
    return at == HM_INDEX_END ? NULL : &claims->hosts[at];
}

static void clear_claims(struct hm_claimed *claimed)
{
    HM_FREE_ALL(claimed->list, claimed->count, claim, hm_bytes_free(claim->key));
}

static void forget_claims(struct hm_claims *claims, struct hm_claimed *claimed)
{
    uint32_t at = (uint32_t)(claimed - claims->hosts);
    uint32_t last = (uint32_t)--claims->count;
    claims->bytes -= hm_claims_bytes(claimed->list, claimed->count);
    for (uint32_t i = 0; i < claimed->count; i++) {
        want_no_more(claims, &claimed->list[i]);
    }
    hm_index_remove(&claims->by_host, hm_hash_id(0, &claimed->host), at);
    clear_claims(claimed);
    *claimed = claims->hosts[last];
    hm_index_move(&claims->by_host, hm_hash_id(0, &claimed->host), last, at);
}

void hm_claims_set(struct hm_claims *claims, const struct hm_id *host, const struct hm_claim *list,
                   uint32_t count)
{
    struct hm_claimed *claimed = find_claims(claims, host);
    if (claimed) {
        forget_claims(claims, claimed);
    }
    if (count == 0) {
        return;
    }
    claims->bytes += hm_claims_bytes(list, count);
    hm_index_add(&claims->by_host, hm_hash_id(0, host), (uint32_t)claims->count);
    claimed = &HM_APPEND(claims->hosts, claims->count);
    *claimed = (struct hm_claimed){
        .host = *host, .list = hm_alloc(count, sizeof *claimed->list), .count = count};
    for (uint32_t i = 0; i < count; i++) {
        claimed->list[i] =
            (struct hm_claim){.key = hm_bytes_copy(list[i].key), .owner = list[i].owner};
        add_wanted(claims, &list[i]);
    }
}

bool hm_claims_held(const struct hm_claims *claims, struct hm_bytes key,
                    const struct hm_name *owner)
{
    return find_wanted(claims, key, owner) != HM_INDEX_END;
}

static const struct hm_claim *find_claim(const struct hm_claimed *claimed, struct hm_bytes key)
{
    return HM_FIND(claimed->list, claimed->count, claim, hm_bytes_equal(claim->key, key));
}

bool hm_claims_next_owner(const struct hm_claims *claims, struct hm_bytes key,
                          struct hm_name *owner)
{
    size_t cursor = 0;
    uint32_t at = next_wanted(claims, key, &cursor);
    if (at == HM_INDEX_END) {
        return false;
    }
    *owner = claims->wanted[at].claim.owner;
    if (next_wanted(claims, key, &cursor) == HM_INDEX_END) {
        return true;
    }
    const struct hm_claimed *first = NULL;
    /* Several services claim the key: the claim of the host with the lowest ID wins. */
    HM_EACH(claims->hosts, claims->count, claimed) {
        const struct hm_claim *claim = find_claim(claimed, key);
        if (claim && (!first || hm_id_compare(&claimed->host, &first->host) < 0)) {
            first = claimed;
            *owner = claim->owner;
        }
    }
    return true;
}

const struct hm_claim *hm_claims_of(const struct hm_claims *claims, const struct hm_id *host,
                                    uint32_t *count)
{
    const struct hm_claimed *claimed = find_claims(claims, host);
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
    for (size_t i = 0; i < claims->count; i++) {
        clear_claims(&claims->hosts[i]);
    }
    HM_FREE_ALL(claims->wanted, claims->wanted_count, one, hm_bytes_free(one->claim.key));
    hm_free(claims->hosts);
    hm_index_fini(&claims->by_host);
    hm_index_fini(&claims->by_key);
    *claims = (struct hm_claims){0};
}
