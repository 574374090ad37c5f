/* The messages of the wire protocol as structs, with their codec, printer and generator. All are
 * generated from messages.def. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/random.h"
#include "core/wire/feature.h"
#include "core/wire/limits.h"

#include "core/wire/declare_structs.h"

#include "core/wire/messages.def"
#include "core/wire/undef.h"

#include <hivemind/base.h>

/* clang-format off */
enum hm_message_kind {
    HM_MSG_NONE = 0,
#define HM_STRUCT(...)
#define HM_MESSAGE(number, struct_name, ...) HM_MSG_##struct_name = (number),
#include "core/wire/messages.def"
#include "core/wire/undef.h"
};

/* A message of any kind. `kind` selects the member of the union. */
struct hm_message {
    enum hm_message_kind kind;
    union {
#define HM_STRUCT(...)
#define HM_MESSAGE(number, struct_name, ...) struct hm_##struct_name struct_name;
#include "core/wire/messages.def"
#include "core/wire/undef.h"
    };
};
/* clang-format on */

/* Builds a message from its name and fields, so that the kind always matches the union member:
 * `HM_MSG(ping, .nonce = 7)`. */
#define HM_MSG(name, ...) ((struct hm_message){.kind = HM_MSG_##name, .name = {__VA_ARGS__}})

/* ---- values of fields ---- */

/* service.health, instance.health */
enum hm_health {
    HM_HEALTH_UNKNOWN,
    HM_HEALTH_PASSING,
    HM_HEALTH_FAILING,
    /* The port is closed. Unlike a failing check, this cannot be a false alarm, so the instance
     * is not served even if no other instance is healthy. */
    HM_HEALTH_CLOSED,
};
/* change_instance.what */
enum hm_instance_change {
    HM_UNDRAIN,
    HM_DRAIN,
    HM_WITHDRAW,
    HM_SET_TAGS,
    HM_REPORT_PASSING,
    HM_REPORT_FAILING,
    HM_UNDRAIN_ALL, /* only without a service: also ends the drains by name */
};
/* role_call.source */
enum hm_request_source { HM_SOURCE_CLIENT, HM_SOURCE_MODULE, HM_SOURCE_PEER };
/* log_change.what */
enum hm_log_change_kind {
    HM_LOG_CHANGE_ADD,
    HM_LOG_CHANGE_REMOVE,
    HM_LOG_CHANGE_TRANSFER,
    HM_LOG_CHANGE_SNAPSHOT,
};

enum hm_message_class {
    HM_CLASS_DATAGRAM,
    HM_CLASS_STREAM,
    HM_CLASS_CONTROL,
    HM_CLASS_REQUEST,
    HM_CLASS_EVENT,
    HM_CLASS_LOCAL,
};

/* Returns the name of a message kind, such as "ping", or "unknown". */
const char *hm_message_name(enum hm_message_kind kind);
enum hm_message_class hm_message_class(enum hm_message_kind kind);

/* Appends a message's kind, length and body. Lists must be within the table's limits (asserted).
 * A text that is too long is encoded, but the result cannot be decoded, so validate texts where
 * they enter the process and before they are written to disk. */
void hm_message_encode(struct hm_buf *out, const struct hm_message *message);
/* Completes a message in place when its last field is too large to copy. `encoded` is the
 * message with that field empty. `last` contains the field's bytes on entry, and the whole
 * message on return. */
void hm_message_complete(struct hm_bytes encoded, struct hm_buf *last);

/* Decodes one message. Lists are allocated in `arena`; texts and bytes point into the input. On
 * HM_BAD_BYTES, the reader is marked as bad and `out` is invalid. Only the canonical (shortest)
 * encoding is accepted, so encoding the result reproduces the input. */
HM_MUST_USE enum hm_status hm_message_decode(struct hm_reader *in, struct hm_arena *arena,
                                             struct hm_message *out);

/* Decodes the message at the start of `bytes`, as hm_message_decode does. */
HM_MUST_USE enum hm_status hm_message_decode_first(struct hm_bytes bytes, struct hm_arena *arena,
                                                   struct hm_message *out);
/* Decodes `bytes`, which must be exactly one message of this kind. Any other kind is rejected
 * without being decoded. `out` is unchanged on failure. */
HM_MUST_USE enum hm_status hm_message_decode_only(struct hm_bytes bytes, enum hm_message_kind kind,
                                                  struct hm_arena *arena, struct hm_message *out);

/* Prints a message in one line: `ping nonce=7 incarnation=4294967296 members={epoch=1 position=3}`.
 * Bodies that hold a message are printed as such. */
void hm_message_print(struct hm_buf *out, const struct hm_message *message);

/* Returns true if all names and texts in the message are plain (core/base/utf8.h). Received
 * messages appear on terminals and in logs, where an escape sequence or a newline could forge
 * output. Byte fields are not checked. */
bool hm_message_is_plain(const struct hm_message *message);
/* Replaces unsafe characters with question marks in a message that was decoded into `arena`. */
void hm_message_make_plain(struct hm_message *message, struct hm_arena *arena);

/* Fills a message of `kind` at random, within the table's limits; for tests and fuzzers. */
void hm_message_generate(struct hm_random *random, enum hm_message_kind kind,
                         struct hm_arena *arena, struct hm_message *out);

/* Returns the next message kind in the table. Start with HM_MSG_NONE, which also marks the end. */
enum hm_message_kind hm_message_kind_after(enum hm_message_kind kind);

/* A further value of service.health: like HM_HEALTH_FAILING, for a check that gets no response.
 * Only published configurations have this value. */
#define HM_HEALTH_TIMED_OUT 4
