/* Sealed frames: all that a node sends is encrypted and authenticated with the cluster key.
 * ChaCha20-Poly1305 (RFC 8439) and BLAKE2b (RFC 7693), both of libsodium. No I/O: the caller
 * provides salts and random bytes. */
#pragma once

#include "core/base/status.h"
#include "core/wire/message.h"

#define HM_KEY_BYTES          32
#define HM_KEY_FILE_BYTES_MAX 512
#define HM_KEY_TEXT_BYTES     131 /* two times 64 hex digits, a colon, a newline, a NUL */

/* ---- the cluster key ---- */

/* The contents of a key file. During a rotation the file has two lines
 * (docs/security/rotate-cluster-key.md): a node seals with the first key, opens frames that are
 * sealed with either key, and trusts both root keys. A plain key, as the federation and libhivemind
 * use it, has no root key. Absent keys are zero. */
struct hm_key {
    uint8_t bytes[HM_KEY_BYTES];
    uint8_t second[HM_KEY_BYTES];
    uint8_t root[HM_KEY_BYTES]; /* the public root key (root_key.h) of the first line */
    uint8_t second_root[HM_KEY_BYTES];
};

/* Extracts the second line as a separate key. Returns false if there is no second line. */
bool hm_key_second(const struct hm_key *key, struct hm_key *out);
/* Returns true if the first line has a public root key. */
bool hm_key_has_root(const struct hm_key *key);

/* Parses the text of a key file: one or two lines, each with the key as 64 hex digits and
 * optionally a colon and the public root key as 64 hex digits. HM_BAD_BYTES for anything else. */
HM_MUST_USE enum hm_status hm_key_parse(struct hm_bytes text, struct hm_key *out);
/* Formats the first line, with a newline. The caller wipes the text. */
void hm_key_format(const struct hm_key *key, char text[HM_KEY_TEXT_BYTES]);
/* Makes a key from random bytes of a secure source. */
void hm_key_generate(const uint8_t random[HM_KEY_BYTES], struct hm_key *out);
/* Returns the first four bytes of the key's BLAKE2b hash, which identify the key without
 * revealing it. */
uint32_t hm_key_id(const struct hm_key *key);
/* Returns the id of the second key, or 0 if there is no second key. */
uint32_t hm_key_second_id(const struct hm_key *key);
/* Derives a key for another use, which does not reveal this one: BLAKE2b(key, "hivemind use " |
 * use). */
void hm_key_derive(const struct hm_key *key, struct hm_bytes use, uint8_t out[HM_KEY_BYTES]);
void hm_key_wipe(struct hm_key *key);

/* ---- datagrams ----
 *
 * A frame begins with a header in clear text, which its tag covers. Numbers are little-endian:
 *
 *   kind u8 | key id u32 | cluster u64 | salt u64 | counter u48
 *
 * The salt identifies the sender's process. Frames between nodes are described in peer_seal.h. Lite
 * clients and their lease holders exchange shared frames:
 *
 *   header | sealed payload | tag
 *
 * Their key is BLAKE2b(cluster key, "hivemind datagram" | salt), and the nonce is the counter.
 * Anyone with the cluster key can seal any shared frame, so opening one changes no state, and there
 * is no anti-replay window. A keepalive has a challenge and a signature instead. */

enum hm_frame_kind {
    HM_FRAME_SHARED = 0x01,
    HM_FRAME_HELLO = 0x04,
    HM_FRAME_ANSWER = 0x05,
    HM_FRAME_FULL = 0x06,
    HM_FRAME_BRIEF = 0x86,
};

#define HM_SEAL_HEADER_BYTES 27
#define HM_SEAL_TAG_BYTES    16
#define HM_SEAL_FRAME_EXTRA  (HM_SEAL_HEADER_BYTES + HM_SEAL_TAG_BYTES)
#define HM_SEAL_IDENTITY_BYTES                                              \
    17 /* the sender's id and a zero byte, which begin a datagram's payload \
        */

/* The state of a process for sealing datagrams. */
struct hm_sealer {
    uint8_t subkey[HM_KEY_BYTES];
    uint32_t key_id;
    uint64_t salt;
    uint64_t counter; /* counter of the last frame to any receiver; < 2^48 (8 years at 10^6/s) */
};

/* `salt`: 64 random bits, generated again at every start of the process. */
void hm_sealer_init(struct hm_sealer *sealer, const struct hm_key *key, uint64_t salt);
void hm_sealer_fini(struct hm_sealer *sealer);
/* Appends a shared frame to `out`. `cluster` is 0 before joining. */
void hm_seal_shared(struct hm_sealer *sealer, uint64_t cluster, struct hm_bytes payload,
                    struct hm_buf *out);
/* Opens a shared frame, and appends its payload to `out`. HM_BAD_BYTES: too short, or of another
 * kind. HM_UNSEALED: another cluster key, or modified. On failure nothing is appended. */
HM_MUST_USE enum hm_status hm_open_shared(const struct hm_key *key, struct hm_bytes frame,
                                          uint64_t *cluster, struct hm_buf *out);

/* The guarantee that the seal of a received payload provides. */
enum hm_seal_form {
    HM_SEAL_BOUND, /* the frame was sealed for this process, and has not been received before */
    /* Proves only that some holder of the cluster key sealed the frame, at some time. */
    HM_SEAL_SHARED,
};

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

#define HM_SEAL_VERSION          1
#define HM_SEAL_VERSION_SIGNED   3 /* only in greetings: see signed_stream.h */
#define HM_PREAMBLE_BYTES        24
#define HM_PREAMBLE_RANDOM_BYTES 11
#define HM_STREAM_LENGTH_BYTES   4
#define HM_STREAM_FRAME_EXTRA    (HM_STREAM_LENGTH_BYTES + HM_SEAL_TAG_BYTES)
#define HM_GREETING_BYTES        (HM_PREAMBLE_BYTES + 16 + HM_STREAM_FRAME_EXTRA)
/* The maximum size of a message, including its kind and length. */
#define HM_STREAM_PAYLOAD_BYTES_MAX (HM_WIRE_MESSAGE_BYTES_MAX + 64u)

void hm_preamble_make(const struct hm_key *key, uint64_t cluster,
                      const uint8_t random[HM_PREAMBLE_RANDOM_BYTES],
                      uint8_t out[HM_PREAMBLE_BYTES]);
/* Parses a preamble. Returns HM_BAD_BYTES if its version is not 1, and HM_UNSEALED if it is for
 * another key. */
HM_MUST_USE enum hm_status hm_preamble_read(const struct hm_key *key,
                                            const uint8_t in[HM_PREAMBLE_BYTES], uint64_t *cluster);

/* One direction of one stream, at either end. */
struct hm_stream_seal {
    uint8_t subkey[HM_KEY_BYTES];
    uint64_t counter; /* number of frames so far */
};

enum hm_stream_direction { HM_STREAM_FROM_CONNECTOR = 1, HM_STREAM_FROM_ACCEPTOR = 2 };

/* Derives the key for one direction of a stream between two clusters. */
void hm_stream_seal_init(struct hm_stream_seal *stream, const struct hm_key *key,
                         const uint8_t connector[HM_PREAMBLE_BYTES],
                         const uint8_t acceptor[HM_PREAMBLE_BYTES],
                         enum hm_stream_direction direction);

/* Builds the greeting with which node `self` answers a preamble, and initializes `in` to open
 * the frames that follow. */
void hm_greeting_make(const struct hm_key *key, uint64_t cluster,
                      const uint8_t random[HM_PREAMBLE_RANDOM_BYTES], const struct hm_id *self,
                      const uint8_t connector[HM_PREAMBLE_BYTES], uint8_t out[HM_GREETING_BYTES],
                      struct hm_stream_seal *in);
/* Verifies a greeting, sets `peer` to the accepting node's ID, and initializes `out` to seal
 * frames to that node. Returns HM_UNSEALED if the peer has another key or the greeting was
 * modified. */
HM_MUST_USE enum hm_status hm_greeting_read(const struct hm_key *key,
                                            const uint8_t connector[HM_PREAMBLE_BYTES],
                                            const uint8_t in[HM_GREETING_BYTES], struct hm_id *peer,
                                            struct hm_stream_seal *out);
/* Appends a frame. The payload is at most HM_STREAM_PAYLOAD_BYTES_MAX (asserted). */
void hm_stream_seal(struct hm_stream_seal *stream, struct hm_bytes payload, struct hm_buf *out);
/* Sets `out` to the total size of the frame that begins with `start`, or to 0 if more bytes are
 * needed. Returns HM_BAD_BYTES for an invalid length; the caller must then close the connection. */
HM_MUST_USE enum hm_status hm_stream_frame_bytes(struct hm_bytes start, size_t *out);
/* Opens one whole frame and appends its payload. HM_UNSEALED: the stream has to be closed. */
HM_MUST_USE enum hm_status hm_stream_open(struct hm_stream_seal *stream, struct hm_bytes frame,
                                          struct hm_buf *out);
void hm_stream_seal_fini(struct hm_stream_seal *stream);
