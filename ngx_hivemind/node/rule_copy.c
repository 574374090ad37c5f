#include "ngx_hivemind/node/rule_copy.h"

#include "core/base/hash.h"

static constexpr uint8_t FORMAT = 1;

/* The fields of hm_rule_copy.saved, which follow the format and precede a CRC-32C. */
struct saved_copy {
    uint64_t cluster;
    uint64_t epoch; /* with `position`: of feed `state` */
    uint64_t position;
    uint64_t newest_generation; /* of the markers at that position */
    uint64_t kept_generation;   /* see struct hm_kept_rules */
    struct hm_bytes kept;       /* the rules that differed from the cluster's records */
    struct hm_bytes rules;      /* all rules by which the node routed */
    /* If set, `newest_generation` is repeated after the checksum, where release 3.0 ignores it. */
    bool is_inheriting;
};

/* Returns a zeroed struct if the bytes are corrupt. */
static struct saved_copy decode_copy(struct hm_bytes bytes)
{
    struct hm_reader in = hm_reader_of(bytes);
    struct saved_copy saved = {};
    const uint8_t format = hm_get_u8(&in);
    saved.cluster = hm_get_varint(&in);
    saved.epoch = hm_get_varint(&in);
    saved.position = hm_get_varint(&in);
    saved.newest_generation = hm_get_varint(&in);
    saved.kept_generation = hm_get_varint(&in);
    saved.kept = hm_wire_get_sized(&in, HM_WIRE_STORED_BYTES_MAX);
    saved.rules = hm_wire_get_sized(&in, HM_WIRE_STORED_BYTES_MAX);
    const struct hm_bytes body = {bytes.data, bytes.size - hm_reader_left(&in)};
    const uint32_t sum = hm_get_u32(&in);
    const bool is_valid = !in.bad && format == FORMAT && sum == hm_crc32c(0, body);
    saved.is_inheriting = hm_reader_left(&in) && hm_get_varint(&in) == saved.newest_generation;
    return is_valid ? saved : (struct saved_copy){};
}

static void put_rules(struct hm_buf *out, const struct hm_records *records)
{
    HM_LOCAL(hm_buf, list);
    hm_kept_rules_encode(records, &list);
    hm_wire_put_bytes(out, hm_buf_view(&list));
}

static void encode_copy(struct hm_rule_copy *copy, const struct hm_view *view)
{
    HM_LOCAL(hm_site_preview, overlay);
    const struct hm_kept_rules *kept = &copy->kept;
    const uint64_t newest_generation = hm_restore_marker_newest(&view->records).generation;
    struct hm_buf *out = &copy->saved;
    hm_buf_clear(out);
    hm_put_u8(out, FORMAT);
    hm_put_varint(out, view->cluster);
    hm_put_varint(out, view->state_epoch);
    hm_put_varint(out, view->state_position);
    hm_put_varint(out, newest_generation);
    hm_put_varint(out, kept->generation);
    put_rules(out, &kept->records);
    put_rules(out, hm_kept_rules_apply(kept, &view->records, &overlay));
    hm_put_u32(out, hm_crc32c(0, hm_buf_view(out)));
    if (copy->is_inheriting) {
        hm_put_varint(out, newest_generation);
    }
}

/* Returns true if the copy has changes that the restore has lost. Two restores of one backup can
 * begin the same epoch. */
static bool is_undone_by(const struct saved_copy *saved, const struct hm_restore_marker *marker)
{
    const uint64_t new_epoch = marker->generation >> 32;
    if (new_epoch < saved->epoch || marker->generation == saved->newest_generation) {
        return false;
    }
    return saved->epoch > marker->epoch ||
           (saved->epoch == marker->epoch && saved->position > marker->position);
}

/* Returns the newest marker that has undone the copy, or a zeroed marker. That need not be the
 * newest marker, because the node may have missed several restores. */
static struct hm_restore_marker find_undoing_marker(const struct saved_copy *saved,
                                                    const struct hm_records *records)
{
    struct hm_restore_marker marker, found = {};
    for (size_t cursor = 0; hm_restore_marker_next(records, &cursor, &marker);) {
        if (is_undone_by(saved, &marker)) {
            found = marker;
        }
    }
    return found;
}

void hm_rule_copy_update(struct hm_rule_copy *copy, const struct hm_view *view, bool is_verified)
{
    const struct saved_copy saved = decode_copy(hm_buf_view(&copy->saved));
    struct hm_kept_rules *kept = &copy->kept;
    hm_kept_rules_fini(kept);
    const bool has_copy = saved.cluster && saved.cluster == view->cluster;
    if (has_copy) {
        const struct hm_restore_marker marker = find_undoing_marker(&saved, &view->records);
        if (marker.generation) {
            kept->generation = marker.generation;
            hm_kept_rules_decode(kept, saved.rules);
            hm_kept_rules_add_missing(kept, &view->records);
        } else {
            kept->generation = saved.kept_generation;
            hm_kept_rules_decode(kept, saved.kept);
        }
        hm_kept_rules_release(kept, &view->records, nullptr);
    }
    const struct hm_restore_marker newest = hm_restore_marker_newest(&view->records);
    /* A repeated restore does not end the inheritance, because a report may still be missing. */
    copy->is_inheriting = newest.generation && (!has_copy || saved.is_inheriting);
    if (copy->is_inheriting) {
        hm_kept_rules_inherit(kept, &view->records);
    }
    copy->is_tentative = !is_verified || newest.is_provisional;
    if (!copy->is_tentative) {
        encode_copy(copy, view);
    }
}

void hm_rule_copy_fini(struct hm_rule_copy *copy)
{
    hm_buf_fini(&copy->saved);
    hm_kept_rules_fini(&copy->kept);
}
