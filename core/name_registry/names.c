/* The name registry's state machine: registers, releases, looks up and lists names. */
#include "core/name_registry/names.h"

#include <stdio.h>
#include <string.h>

#define NAME_BYTES      16u /* accounting overhead per name */
#define PAGE_MAX        1024u
#define PAGE_BYTES      (256u << 10)
#define SNAPSHOT_FORMAT 2u

/* ---- responses ---- */

static bool is_valid_text(struct hm_bytes text)
{
    return text.size >= 1 && text.size <= NAMES_TEXT_BYTES_MAX && hm_utf8_is_plain(text);
}

static void refuse_request(struct hm_outcome *out, enum hm_status status, const char *reason)
{
    out->status = status;
    snprintf(out->reason, sizeof out->reason, "%s", reason);
}

static void refuse_text(struct hm_outcome *out, const char *what)
{
    out->status = HM_BAD_ARGUMENT;
    snprintf(out->reason, sizeof out->reason,
             "%s must be 1 to %u bytes of UTF-8 without control characters", what,
             NAMES_TEXT_BYTES_MAX);
}

static struct hm_names_item item_of(const struct names_entry *entry)
{
    return (struct hm_names_item){.name = names_name(entry),
                                  .owner = names_owner(entry),
                                  .index = entry->index,
                                  .time_ms = entry->time_ms};
}

static void reply_with_message(struct names *names, const struct hm_message *message,
                               struct hm_outcome *out)
{
    hm_buf_clear(&names->answer);
    hm_message_encode(&names->answer, message);
    out->data = hm_buf_view(&names->answer);
}

static void reply_with_holder(struct names *names, const struct names_entry *entry,
                              enum hm_status status, struct hm_outcome *out)
{
    out->status = status;
    out->index = entry->index;
    reply_with_message(names, &HM_MSG(names_holder, item_of(entry)), out);
}

/* ---- requests ---- */

static void register_name(struct names *names, const struct hm_log_entry *entry,
                          const struct hm_names_register *request, struct hm_outcome *out)
{
    struct names_map *map = &names->map;
    size_t bytes =
        map->text_bytes + (map->count + 1) * NAME_BYTES + request->name.size + request->owner.size;
    const struct names_entry *known;
    if (!is_valid_text(request->name)) {
        refuse_text(out, "the name");
    } else if (!is_valid_text(request->owner)) {
        refuse_text(out, "the owner");
    } else if ((known = names_map_find(map, request->name))) {
        if (hm_bytes_equal(names_owner(known), request->owner)) {
            out->index = known->index;
        } else {
            reply_with_holder(names, known, HM_NAME_TAKEN, out);
        }
    } else if (bytes > (names->bytes_max ? names->bytes_max : NAMES_BYTES_MAX)) {
        refuse_request(out, HM_FULL, "the name registry is full; release unused names");
    } else {
        names_map_add(map, request->name, request->owner, entry->index, entry->time_ms);
    }
}

static void release_name(struct names *names, const struct hm_names_release *request,
                         struct hm_outcome *out)
{
    const struct names_entry *known = names_map_find(&names->map, request->name);
    if (!known) {
        refuse_request(out, HM_NOT_FOUND, "the name is not registered");
    } else if (!hm_bytes_equal(names_owner(known), request->owner)) {
        reply_with_holder(names, known, HM_DENIED, out);
    } else {
        names_map_erase(&names->map, request->name);
    }
}

static bool decode_request(struct names *names, struct hm_bytes bytes, struct hm_message *out)
{
    struct hm_reader in = hm_reader_of(bytes);
    hm_arena_clear(&names->arena);
    return hm_message_decode(&in, &names->arena, out) == HM_OK && hm_reader_left(&in) == 0;
}

static void refuse_kind(struct hm_outcome *out)
{
    refuse_request(out, HM_BAD_ARGUMENT, "invalid request for role names; use `hivemind names`");
}

static void apply_entry(void *context, const struct hm_log_entry *entry, struct hm_outcome *out)
{
    struct names *names = context;
    struct hm_message request;
    bool decoded = decode_request(names, entry->request, &request);
    if (decoded && request.kind == HM_MSG_names_register) {
        register_name(names, entry, &request.names_register, out);
    } else if (decoded && request.kind == HM_MSG_names_release) {
        release_name(names, &request.names_release, out);
    } else {
        refuse_kind(out);
    }
}

/* Responds to a duplicate request. The log records only whether the request failed, so the
 * details come from the current state. */
static void handle_duplicate(void *context, const struct hm_log_entry *entry,
                             struct hm_outcome *out)
{
    struct names *names = context;
    struct hm_message request;
    bool decoded = decode_request(names, entry->request, &request);
    bool registers = decoded && request.kind == HM_MSG_names_register;
    if (!registers && !(decoded && request.kind == HM_MSG_names_release)) {
        refuse_kind(out);
        return;
    }
    struct hm_bytes name = registers ? request.names_register.name : request.names_release.name;
    struct hm_bytes owner = registers ? request.names_register.owner : request.names_release.owner;
    const struct names_entry *known = names_map_find(&names->map, name);
    bool own = known && hm_bytes_equal(names_owner(known), owner);
    if (!entry->was_rejected) {
        out->status = HM_OK;
        if (registers && own) {
            out->index = known->index;
        }
        return;
    }
    if (out->status == HM_OK) {
        if (registers) {
            out->status = HM_NAME_TAKEN;
        } else if (known) {
            out->status = HM_DENIED;
        } else {
            out->status = HM_NOT_FOUND;
        }
    }
    if (known && !own && (out->status == HM_NAME_TAKEN || out->status == HM_DENIED)) {
        reply_with_holder(names, known, out->status, out);
    }
}

/* ---- queries ---- */

struct page {
    struct hm_arena *arena;
    const struct hm_names_list *list;
    struct hm_names_item *items; /* has capacity for `max_count` items */
    uint32_t max_count;
    uint32_t count;
    size_t bytes;
    bool more;
};

static bool add_to_page(void *context, const struct names_entry *entry)
{
    struct page *page = context;
    struct hm_bytes name = names_name(entry);
    if (!hm_bytes_has_prefix(name, page->list->prefix)) {
        return false;
    }
    if (hm_bytes_equal(name, page->list->after)) {
        return true;
    }
    if (page->count == page->max_count || page->bytes >= PAGE_BYTES) {
        page->more = true;
        return false;
    }
    struct hm_names_item *item = &page->items[page->count++];
    *item = item_of(entry);
    item->name = hm_arena_copy(page->arena, name);
    page->bytes += name.size + names_owner(entry).size + NAME_BYTES;
    return true;
}

static void list_names(struct names *names, const struct hm_names_list *question,
                       struct hm_outcome *out)
{
    bool bounded = question->max_count && question->max_count < PAGE_MAX;
    struct page page = {.arena = &names->arena,
                        .list = question,
                        .max_count = bounded ? question->max_count : PAGE_MAX};
    struct hm_bytes from = hm_bytes_compare(question->after, question->prefix) > 0
                               ? question->after
                               : question->prefix;
    page.items = hm_arena_alloc(&names->arena, page.max_count, sizeof *page.items);
    names_map_walk(&names->map, from, add_to_page, &page);
    reply_with_message(
        names,
        &HM_MSG(names_page, .items = page.items, .items_count = page.count, .last = !page.more),
        out);
}

static void answer_query(void *context, struct hm_bytes question, struct hm_outcome *out)
{
    struct names *names = context;
    struct hm_message message;
    bool decoded = decode_request(names, question, &message);
    if (decoded && message.kind == HM_MSG_names_list) {
        list_names(names, &message.names_list, out);
    } else if (decoded && message.kind == HM_MSG_names_check) {
        const struct names_entry *known = names_map_find(&names->map, message.names_check.name);
        if (known) {
            reply_with_holder(names, known, HM_OK, out);
        } else {
            refuse_request(out, HM_NOT_FOUND, "the name is not registered");
        }
    } else {
        refuse_kind(out);
    }
}

/* ---- snapshots ----
 *
 * A snapshot holds a format number (u8), the number of names (varint), and the sorted names.
 * Each name is encoded as the length of the prefix shared with the previous name (u8), the
 * suffix length (u8), the suffix, the owner, the index and the time (varints). Owners are
 * numbered from 1 in order of first occurrence. The first occurrence is encoded as 0, size (u8)
 * and text, and later occurrences as the number (varint). */

struct names_snapshot_writer {
    struct hm_buf *out;
    bool in_pieces;
    uint32_t id;                        /* identifies this snapshot in names_owner.writing */
    uint32_t owners;                    /* owners numbered so far */
    uint8_t last[NAMES_TEXT_BYTES_MAX]; /* the last name that was written */
    size_t last_size;
};

/* Size of one piece of an incremental snapshot; about 100 us of work. */
#define PIECE_BYTES     (16u << 10)
#define ENTRY_BYTES_MAX (3 + 2 * NAMES_TEXT_BYTES_MAX + 3 * HM_VARINT_BYTES_MAX)

static struct names_snapshot_writer begin_writing(struct names *names, struct hm_buf *out,
                                                  bool in_pieces)
{
    hm_put_u8(out, SNAPSHOT_FORMAT);
    hm_put_varint(out, names->map.count);
    return (struct names_snapshot_writer){
        .out = out, .in_pieces = in_pieces, .id = ++names->snapshots};
}

/* Avoids hm_message_encode for speed, because there can be millions of entries. */
static bool put_entry(void *context, const struct names_entry *entry)
{
    struct names_snapshot_writer *writing = context;
    struct hm_buf *out = writing->out;
    struct hm_bytes name = names_name(entry);
    struct names_owner *owner = entry->owner;
    bool numbered = owner->writing[writing->in_pieces] == writing->id;
    size_t shared = 0;
    while (shared < writing->last_size && shared < name.size &&
           writing->last[shared] == name.data[shared]) {
        shared++;
    }
    uint8_t *start = hm_buf_extend(out, ENTRY_BYTES_MAX);
    uint8_t *to = start;
    *to++ = (uint8_t)shared;
    *to++ = (uint8_t)(name.size - shared);
    memcpy(to, name.data + shared, name.size - shared);
    to += name.size - shared;
    to = hm_write_varint(to, numbered ? owner->number[writing->in_pieces] : 0);
    if (!numbered) {
        owner->writing[writing->in_pieces] = writing->id;
        owner->number[writing->in_pieces] = ++writing->owners;
        *to++ = owner->size;
        memcpy(to, owner->text, owner->size);
        to += owner->size;
    }
    to = hm_write_varint(to, entry->index);
    to = hm_write_varint(to, entry->time_ms);
    out->size -= ENTRY_BYTES_MAX - (size_t)(to - start);
    memcpy(writing->last + shared, name.data + shared, name.size - shared);
    writing->last_size = name.size;
    return true;
}

static void write_snapshot(void *context, struct hm_buf *out)
{
    struct names *names = context;
    struct names_snapshot_writer writing = begin_writing(names, out, false);
    names_map_walk(&names->map, (struct hm_bytes){0}, put_entry, &writing);
}

static void end_writing(struct names *names)
{
    names_map_forget(&names->map);
    hm_free(names->writing);
    names->writing = NULL;
}

static void snapshot_begin(void *context, struct hm_buf *out)
{
    struct names *names = context;
    end_writing(names); /* discard an unfinished snapshot */
    names->writing = hm_alloc(1, sizeof *names->writing);
    *names->writing = begin_writing(names, out, true);
    names_map_freeze(&names->map);
}

static bool snapshot_more(void *context, struct hm_buf *out)
{
    struct names *names = context;
    size_t enough = out->size + PIECE_BYTES;
    names->writing->out = out;
    while (out->size < enough) {
        if (!names_map_visit_frozen(&names->map, put_entry, names->writing)) {
            end_writing(names);
            return false;
        }
    }
    return true;
}

/* Accepts only the encoding that this release writes. */
struct snapshot_reader {
    struct hm_reader in;
    struct names_map map;
    struct hm_bytes *owners; /* owners[i] is the owner with number i + 1 */
    size_t owner_count;
    uint8_t name[NAMES_TEXT_BYTES_MAX];
    size_t name_size;
};

static bool get_name(struct snapshot_reader *reading, struct hm_bytes *name)
{
    size_t shared = hm_get_u8(&reading->in);
    struct hm_bytes rest = hm_get_bytes(&reading->in, hm_get_u8(&reading->in));
    bool has_valid_size =
        shared <= reading->name_size && rest.size > 0 && shared + rest.size <= NAMES_TEXT_BYTES_MAX;
    if (reading->in.bad || !has_valid_size) {
        return false;
    }
    if (shared < reading->name_size && rest.data[0] <= reading->name[shared]) {
        return false; /* out of order */
    }
    memcpy(reading->name + shared, rest.data, rest.size);
    reading->name_size = shared + rest.size;
    *name = (struct hm_bytes){reading->name, reading->name_size};
    return is_valid_text(*name);
}

/* `number` identifies a known owner, or is 0 for a new owner. */
static bool get_owner(struct snapshot_reader *reading, uint64_t number, struct hm_bytes *owner)
{
    if (number) {
        *owner =
            number <= reading->owner_count ? reading->owners[number - 1] : (struct hm_bytes){0};
        return number <= reading->owner_count;
    }
    *owner = hm_get_bytes(&reading->in, hm_get_u8(&reading->in));
    HM_APPEND(reading->owners, reading->owner_count) = *owner;
    return !reading->in.bad && is_valid_text(*owner);
}

static bool get_entry(struct snapshot_reader *reading)
{
    struct hm_bytes name;
    struct hm_bytes owner;
    if (!get_name(reading, &name)) {
        return false;
    }
    uint64_t number = hm_get_varint(&reading->in);
    if (!get_owner(reading, number, &owner)) {
        return false;
    }
    uint64_t index = hm_get_varint(&reading->in);
    uint64_t time_ms = hm_get_varint(&reading->in);
    if (reading->in.bad || time_ms > NAMES_TIME_MAX) {
        return false;
    }
    const struct names_entry *entry = names_map_add(&reading->map, name, owner, index, time_ms);
    /* A snapshot contains the text of each owner only once. */
    return number || entry->owner->names == 1;
}

static enum hm_status install_snapshot(void *context, struct hm_bytes state)
{
    struct names *names = context;
    struct snapshot_reader reading = {.in = hm_reader_of(state)};
    bool is_valid = hm_get_u8(&reading.in) == SNAPSHOT_FORMAT;
    uint64_t count = hm_get_varint(&reading.in);
    for (uint64_t i = 0; i < count && is_valid; i++) {
        is_valid = get_entry(&reading);
    }
    is_valid = is_valid && !reading.in.bad && hm_reader_left(&reading.in) == 0;
    if (is_valid) {
        end_writing(names);
        names_map_fini(&names->map);
        names->map = reading.map;
    } else {
        names_map_fini(&reading.map);
    }
    hm_free(reading.owners);
    return is_valid ? HM_OK : HM_BAD_BYTES;
}

void names_fini(struct names *names)
{
    end_writing(names);
    names_map_fini(&names->map);
    hm_arena_fini(&names->arena);
    hm_buf_fini(&names->answer);
}

const struct hm_machine names_machine = {.apply = apply_entry,
                                         .repeat = handle_duplicate,
                                         .query = answer_query,
                                         .snapshot = write_snapshot,
                                         .install = install_snapshot,
                                         .snapshot_begin = snapshot_begin,
                                         .snapshot_more = snapshot_more};
