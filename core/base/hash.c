#include "core/base/hash.h"

#include <endian.h>
#include <string.h>

static uint64_t rotate_left(uint64_t value, unsigned bits)
{
    return value << bits | value >> (64 - bits);
}

static uint64_t load_word(const uint8_t *bytes)
{
    uint64_t word;
    memcpy(&word, bytes, sizeof word);
    return le64toh(word);
}

/* Loads the bytes after the last whole word. */
static uint64_t load_rest(struct hm_bytes bytes)
{
    size_t count = bytes.size % 8;
    uint64_t rest = 0;
    if (bytes.size >= 8 && count > 0) { /* one overlapping load is faster than a loop */
        return load_word(bytes.data + bytes.size - 8) >> (64 - 8 * count);
    }
    for (size_t i = 0; i < count; i++) {
        rest |= (uint64_t)bytes.data[i] << (8 * i);
    }
    return rest;
}

static inline void sip_round(uint64_t v[4])
{
    v[0] += v[1];
    v[2] += v[3];
    v[1] = rotate_left(v[1], 13) ^ v[0];
    v[3] = rotate_left(v[3], 16) ^ v[2];
    v[0] = rotate_left(v[0], 32);
    v[2] += v[1];
    v[0] += v[3];
    v[1] = rotate_left(v[1], 17) ^ v[2];
    v[3] = rotate_left(v[3], 21) ^ v[0];
    v[2] = rotate_left(v[2], 32);
}

static inline void absorb_word(uint64_t v[4], uint64_t word)
{
    v[3] ^= word;
    sip_round(v);
    sip_round(v);
    v[0] ^= word;
}

static inline uint64_t compute_siphash(uint64_t key_low, uint64_t key_high, struct hm_bytes bytes)
{
    uint64_t v[4] = {0x736f6d6570736575u ^ key_low, 0x646f72616e646f6du ^ key_high,
                     0x6c7967656e657261u ^ key_low, 0x7465646279746573u ^ key_high};
    for (size_t i = 0; i + 8 <= bytes.size; i += 8) {
        absorb_word(v, load_word(bytes.data + i));
    }
    absorb_word(v, (uint64_t)bytes.size << 56 | load_rest(bytes));
    v[2] ^= 0xff;
    for (int i = 0; i < 4; i++) {
        sip_round(v);
    }
    return v[0] ^ v[1] ^ v[2] ^ v[3];
}

uint64_t hm_hash(uint64_t seed, struct hm_bytes bytes)
{
    return compute_siphash(seed, ~seed, bytes);
}

uint64_t hm_siphash(const uint64_t key[2], struct hm_bytes bytes)
{
    return compute_siphash(key[0], key[1], bytes);
}

uint64_t hm_hash_id(uint64_t seed, const struct hm_id *id)
{
    return hm_hash(seed, (struct hm_bytes){id->bytes, sizeof id->bytes});
}

/* The SplitMix64 finalizer: every output bit depends on every input bit. */
static uint64_t finalize_bits(uint64_t number)
{
    number = (number ^ number >> 30) * 0xbf58476d1ce4e5b9u;
    number = (number ^ number >> 27) * 0x94d049bb133111ebu;
    return number ^ number >> 31;
}

uint64_t hm_hash_addr(const struct hm_addr *addr)
{
    uint64_t first = finalize_bits(load_word(addr->ip) + addr->port * 0x9e3779b97f4a7c15u);
    return addr->family == 4 ? first : finalize_bits(first ^ load_word(addr->ip + 8));
}

uint64_t hm_hash_name_nocase(const struct hm_name *name)
{
    struct hm_name lower = hm_name_lower(name);
    return hm_hash(0, (struct hm_bytes){(const uint8_t *)lower.text, lower.size});
}

#define CRC32C_POLYNOMIAL 0x82f63b78u /* in reflected bit order */

/* Fallback for processors without a CRC instruction, four bits per step. A 16-entry table needs
 * no initialization and fits in one cache line. */
#define STEP(x)  (((x) & 1) ? ((x) >> 1) ^ CRC32C_POLYNOMIAL : (x) >> 1)
#define ENTRY(x) STEP(STEP(STEP(STEP((uint32_t)(x)))))
static const uint32_t crc_table[16] = {
    ENTRY(0), ENTRY(1), ENTRY(2),  ENTRY(3),  ENTRY(4),  ENTRY(5),  ENTRY(6),  ENTRY(7),
    ENTRY(8), ENTRY(9), ENTRY(10), ENTRY(11), ENTRY(12), ENTRY(13), ENTRY(14), ENTRY(15)};

static uint32_t crc_by_table(uint32_t crc, struct hm_bytes bytes)
{
    for (size_t i = 0; i < bytes.size; i++) {
        crc ^= bytes.data[i];
        crc = (crc >> 4) ^ crc_table[crc & 15];
        crc = (crc >> 4) ^ crc_table[crc & 15];
    }
    return crc;
}

#ifdef __x86_64__
__attribute__((target("sse4.2"))) static uint32_t crc_by_instruction(uint32_t crc,
                                                                     struct hm_bytes bytes)
{
    uint64_t wide = crc;
    size_t at = 0;
    for (; bytes.size - at >= 8; at += 8) {
        wide = __builtin_ia32_crc32di(wide, load_word(bytes.data + at));
    }
    crc = (uint32_t)wide;
    for (; at < bytes.size; at++) {
        crc = __builtin_ia32_crc32qi(crc, bytes.data[at]);
    }
    return crc;
}
#endif

uint32_t hm_crc32c(uint32_t crc, struct hm_bytes bytes)
{
#ifdef __x86_64__
    if (__builtin_cpu_supports("sse4.2")) {
        return ~crc_by_instruction(~crc, bytes);
    }
#endif
    return ~crc_by_table(~crc, bytes);
}
