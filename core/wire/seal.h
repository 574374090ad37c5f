/* Sealed frames: all that a node sends is encrypted and authenticated with the cluster key.
 * ChaCha20-Poly1305 (RFC 8439) and BLAKE2b (RFC 7693), both of libsodium. No I/O: the caller
 * provides salts and random bytes. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/hash_index.h"
#include "core/base/ids.h"
#include "core/base/status.h"
#include "core/wire/message.h"

#define HM_KEY_BYTES      32
#define HM_KEY_TEXT_BYTES 66 /* 64 hex digits, a newline, a NUL */

/* ---- the cluster key ---- */

/* While a cluster changes its key, each node has two keys (docs/security/rotate-cluster-key.md): it
 * seals with the first one, and opens frames that are sealed with either. */
struct hm_key {
    uint8_t bytes[HM_KEY_BYTES];
    uint8_t second[HM_KEY_BYTES]; /* zero: there is none */
};

/* Gives the second key by itself; false: there is none. */
bool hm_key_second(const struct hm_key *key, struct hm_key *out);

/* Parses the text of a key file: 64 hex digits, perhaps 64 more behind white space, and white space
 * at the end. HM_BAD_BYTES for anything else. */
HM_MUST_USE enum hm_status hm_key_parse(struct hm_bytes text, struct hm_key *out);
/* Formats the first key as 64 hex digits and a newline; the caller wipes the text. */
void hm_key_format(const struct hm_key *key, char text[HM_KEY_TEXT_BYTES]);
/* Makes a key from random bytes of a secure source. */
void hm_key_generate(const uint8_t random[HM_KEY_BYTES], struct hm_key *out);
/* The first four bytes of the key's BLAKE2b hash, which distinguish keys without revealing them. */
uint32_t hm_key_id(const struct hm_key *key);
/* Derives a key for another use, which does not reveal this one: BLAKE2b(key, "hivemind use " |
 * use). */
void hm_key_derive(const struct hm_key *key, struct hm_bytes use, uint8_t out[HM_KEY_BYTES]);
void hm_key_wipe(struct hm_key *key);

/* ---- datagrams ----
 *
 * The full form of a frame:
 *
 *   version u8 | key id u32 | cluster u64 | salt u64 | counter u48 | start u64 | sealed payload
 *        | tag
 *
 * Numbers are little-endian. The header is sent in clear text, and authenticated. The sealing key
 * is BLAKE2b(cluster key, "hivemind datagram" | salt), and the nonce is the counter. `start` is the
 * salt of the receiver's process, 0 while that is not known. The tag also covers the receiver's
 * node id, which is not sent because both sides know it. So a frame that is redirected to another
 * node does not open there, and a frame that was recorded before its receiver started is not
 * accepted.
 *
 * A payload begins with the sender's identity. A receiver that has opened a full frame of a sender
 * knows that identity, the sender's cluster and its salt. For such receivers there is a brief form,
 * which has only the low bytes of salt and counter, and leaves out what the receiver knows:
 *
 *   0x80 + version u8 | salt u32 | counter u32 | sealed rest of the payload | tag (16)
 *
 * The parts that are left out are still authenticated: behind the header the tag covers cluster
 * u64, the sender's identity, and the receiver's node id and start. So a brief frame opens as
 * exactly the frame that was sent, or not at all: then the receiver has opened no full frame of the
 * sender, or none since one of these values changed.
 *
 * Version 1 is for an address whose node is not known yet: it has no `start`, the tag covers no
 * receiver, and there is no brief form. Devices with hivemind-lite of release 0.5, which may stay,
 * trust it from processes that know no other; the highest bit of the counters says that this one
 * does. */

#define HM_SEAL_VERSION        1
#define HM_SEAL_VERSION_BOUND  2
#define HM_SEAL_VERSION_SIGNED 3 /* of greetings alone: signed_stream.h */
#define HM_SEAL_HEADER_BYTES   27
#define HM_SEAL_START_BYTES    8 /* what version 2 adds to the header */
#define HM_SEAL_TAG_BYTES      16
#define HM_SEAL_FRAME_EXTRA    (HM_SEAL_HEADER_BYTES + HM_SEAL_TAG_BYTES)
#define HM_SEAL_BOUND_EXTRA    (HM_SEAL_FRAME_EXTRA + HM_SEAL_START_BYTES)
#define HM_SEAL_WHO_BYTES      17
#define HM_SEAL_BRIEF_BYTES    9
#define HM_SEAL_WINDOW_FRAMES  1024

/* The receiver of a frame: one start of a node. */
struct hm_seal_start {
    struct hm_id id;
    uint64_t salt; /* salt of its sealer; 0: not known */
};

/* The state of a process for sealing datagrams. */
struct hm_sealer {
    uint8_t subkey[HM_KEY_BYTES];
    uint32_t key_id;
    uint64_t salt;
    /* Of the last frame; < 2^48, from 2^47 on: four years of a million a second. */
    uint64_t counter;
};

/* `salt`: 64 random bits, not all 0, drawn anew at every start of the process. */
void hm_sealer_init(struct hm_sealer *sealer, const struct hm_key *key, uint64_t salt);
/* Appends one frame to `out`: of version 2, or of version 1 if `to` is NULL. `cluster` is 0 before
 * joining. */
void hm_seal(struct hm_sealer *sealer, uint64_t cluster, const struct hm_seal_start *to,
             struct hm_bytes payload, struct hm_buf *out);
/* hm_seal in the brief form. The payload has at least HM_SEAL_WHO_BYTES, and the receiver's start
 * is known (asserted). */
void hm_seal_brief(struct hm_sealer *sealer, uint64_t cluster, const struct hm_seal_start *to,
                   struct hm_bytes payload, struct hm_buf *out);
void hm_sealer_fini(struct hm_sealer *sealer);

/* How far a frame that was opened can be trusted. */
enum hm_seal_form {
    HM_SEAL_BOUND,  /* sealed for this start of this node */
    HM_SEAL_ASTRAY, /* its sender does not know this start of this node. The frame may
                       have been recorded, or sent to the wrong node. Only messages for which that
                       is harmless are accepted; the answer tells the sender the right start */
};

/* What hm_open returns besides the payload. */
struct hm_opened {
    uint64_t cluster;
    uint64_t salt; /* of the sender's process */
    enum hm_seal_form form;
};

struct hm_seal_sender;

/* The state of a process for opening datagrams: one entry for each salt with a frame that opened.
 * Frames that do not open never take or move an entry. When all entries are taken, the one that was
 * silent for longest is replaced. Old frames of that sender would then open again, which is why
 * messages carry versions. */
struct hm_opener {
    struct hm_key key;
    uint32_t key_id;
    uint32_t second_id;        /* the same as key_id if there is no second key */
    struct hm_seal_start self; /* set by the caller; zero: only version 1 opens */
    struct hm_seal_sender *senders;
    struct hm_index by_salt; /* by the low bytes of the salt, which brief frames have */
    size_t count;            /* <= most */
    size_t capacity;
    size_t most;
    uint32_t newest; /* ends of the list by last use, when count > 0 */
    uint32_t oldest;
};

/* `senders_max` >= 1; an entry takes about 230 bytes, made when first needed. */
void hm_opener_init(struct hm_opener *opener, const struct hm_key *key, size_t senders_max);
/* Opens a frame of any form, and appends its complete payload to `out`. HM_BAD_BYTES: too short, or
 * another version. HM_UNSEALED: another key, meant for another node, or changed on the way.
 * HM_NOT_FOUND: a brief frame whose sender is not known from a full one, or that is not for this
 * start. HM_REPLAYED: seen before, or more than HM_SEAL_WINDOW_FRAMES behind the sender's newest.
 * On failure nothing is appended and no window moves. */
HM_MUST_USE enum hm_status hm_open(struct hm_opener *opener, struct hm_bytes frame,
                                   struct hm_opened *opened, struct hm_buf *out);
void hm_opener_fini(struct hm_opener *opener);

/* ---- streams ----
 *
 * The connecting node sends a preamble in clear text: version (1) u8 | key id u32 | cluster u64 |
 * 11 random bytes. The accepting node answers with a preamble of version 2, its node id, and an
 * empty frame that proves the key. The key of each direction is BLAKE2b(cluster key, "hivemind
 * bound stream" | preamble of the connecting node | preamble of the accepting node | node id of the
 * accepting node | direction u8). So a recorded stream cannot be replayed, and the connecting node
 * knows which node it talks to, even if the connection was redirected. Frames follow: length u32 |
 * sealed payload | tag. The length is authenticated, and the nonce counts the frames.
 *
 * Between two clusters the answer is only a preamble of version 1, and the keys are BLAKE2b(key of
 * the federation, "hivemind stream" | both preambles | direction). */

#define HM_PREAMBLE_BYTES        24
#define HM_PREAMBLE_RANDOM_BYTES 11
#define HM_STREAM_LENGTH_BYTES   4
#define HM_STREAM_FRAME_EXTRA    (HM_STREAM_LENGTH_BYTES + HM_SEAL_TAG_BYTES)
#define HM_GREETING_BYTES        (HM_PREAMBLE_BYTES + 16 + HM_STREAM_FRAME_EXTRA)
/* A message with its kind and length in front. */
#define HM_STREAM_PAYLOAD_BYTES_MAX (HM_WIRE_MESSAGE_BYTES_MAX + 64u)

void hm_preamble_make(const struct hm_key *key, uint64_t cluster,
                      const uint8_t random[HM_PREAMBLE_RANDOM_BYTES],
                      uint8_t out[HM_PREAMBLE_BYTES]);
/* HM_BAD_BYTES: not a preamble of version 1. HM_UNSEALED: of another key. */
HM_MUST_USE enum hm_status hm_preamble_read(const struct hm_key *key,
                                            const uint8_t in[HM_PREAMBLE_BYTES], uint64_t *cluster);

/* One direction of one stream, at either end. */
struct hm_stream_seal {
    uint8_t subkey[HM_KEY_BYTES];
    uint64_t counter; /* frames so far */
};

enum hm_stream_direction { HM_STREAM_FROM_CONNECTOR = 1, HM_STREAM_FROM_ACCEPTOR = 2 };

/* For streams between two clusters. */
void hm_stream_seal_init(struct hm_stream_seal *stream, const struct hm_key *key,
                         const uint8_t connector[HM_PREAMBLE_BYTES],
                         const uint8_t acceptor[HM_PREAMBLE_BYTES],
                         enum hm_stream_direction direction);

/* Makes the answer to a preamble, from node `self`; `in` opens the frames that follow. */
void hm_greeting_make(const struct hm_key *key, uint64_t cluster,
                      const uint8_t random[HM_PREAMBLE_RANDOM_BYTES], const struct hm_id *self,
                      const uint8_t connector[HM_PREAMBLE_BYTES], uint8_t out[HM_GREETING_BYTES],
                      struct hm_stream_seal *in);
/* Reads who has answered; `out` seals the frames to that node. HM_UNSEALED: it has another key, or
 * something was changed on the way. */
HM_MUST_USE enum hm_status hm_greeting_read(const struct hm_key *key,
                                            const uint8_t connector[HM_PREAMBLE_BYTES],
                                            const uint8_t in[HM_GREETING_BYTES], struct hm_id *peer,
                                            struct hm_stream_seal *out);
/* Appends a frame. The payload is at most HM_STREAM_PAYLOAD_BYTES_MAX (asserted). */
void hm_stream_seal(struct hm_stream_seal *stream, struct hm_bytes payload, struct hm_buf *out);
/* The length of the whole frame that begins with these bytes; 0: there are too few. HM_BAD_BYTES:
 * no frame has this length, and the connection is to be closed. */
HM_MUST_USE enum hm_status hm_stream_frame_bytes(struct hm_bytes start, size_t *out);
/* Opens one whole frame and appends its payload. HM_UNSEALED: the stream has to be closed. */
HM_MUST_USE enum hm_status hm_stream_open(struct hm_stream_seal *stream, struct hm_bytes frame,
                                          struct hm_buf *out);
void hm_stream_seal_fini(struct hm_stream_seal *stream);
