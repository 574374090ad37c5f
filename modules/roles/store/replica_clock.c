#include "modules/roles/store/replica_clock.h"
#include "modules/roles/store/clock_file.h"
#include "modules/roles/store/write_order.h"

#include <hivemind/base.h>
#include <hivemind/system.h>

/* The peers' timestamp is flushed whenever it has grown by this time. */
static constexpr uint64_t FLUSH_INTERVAL = HM_STORE_TIME(30'000);
/* The peers know no timestamp of this replica beyond the flushed timestamp plus this margin, which
 * includes a few rounds of pulls. */
static constexpr uint64_t FLUSH_MARGIN = FLUSH_INTERVAL + HM_STORE_TIME(5'000);

static void flush_clock(const struct hm_store_replica *replica, uint64_t boot_id)
{
    if (replica->flushed_peer_time) {
        hm_store_flush_clock(replica->path,
                             (struct hm_store_saved_clock){.own_time = replica->last,
                                                           .peer_time = replica->flushed_peer_time,
                                                           .boot_id = boot_id});
    }
}

/* Ignores the replica's own timestamp if it is far ahead of a plausible clock, because the peers
 * have rejected such timestamps. The margin lengthens TTLs on all replicas, so a restart or an
 * orderly reboot does not add the margin. */
void hm_store_replica_restore_clock(struct hm_store_replica *replica, uint64_t now_ms)
{
    struct hm_store_saved_clock saved = hm_store_load_clock(replica->path);
    uint64_t boot_id = hm_boot_id();
    uint64_t plausible_ms = hm_max(now_ms, HM_STORE_MS(saved.peer_time)) + HM_STORE_AHEAD_MS;
    bool is_clock_behind = now_ms < HM_STORE_MS(replica->last);
    bool is_plausible =
        saved.own_time && (is_clock_behind || HM_STORE_MS(saved.own_time) <= plausible_ms);
    bool has_lost_power = saved.boot_id && saved.boot_id != boot_id;
    if (is_plausible) {
        replica->last = hm_max(replica->last, saved.own_time);
    }
    if (saved.peer_time && (has_lost_power || !is_plausible)) {
        replica->last = hm_max(replica->last, saved.peer_time + FLUSH_MARGIN);
    }
    replica->flushed_peer_time = saved.peer_time;
    flush_clock(replica, boot_id);
}

void hm_store_replica_save_clock(struct hm_store_replica *replica)
{
    uint64_t peer_time = 0;
    HM_EACH(replica->peers, replica->peer_count, other) {
        peer_time = hm_max(peer_time, hm_vector_known(&other->vector, other->vector.writer));
    }
    bool has_grown = peer_time >= replica->flushed_peer_time + FLUSH_INTERVAL;
    /* A full resync discards the timestamps of a clock that was ahead. */
    bool is_discarded =
        peer_time && replica->flushed_peer_time >
                         hm_max(peer_time, replica->last) + HM_STORE_TIME(HM_STORE_AHEAD_MS);
    if (has_grown || is_discarded) {
        replica->flushed_peer_time = peer_time;
        flush_clock(replica, hm_boot_id());
    } else if (replica->peer_count) {
        hm_store_save_clock(replica->path, replica->last);
    }
}

void hm_store_replica_save_clean_stop(const struct hm_store_replica *replica)
{
    flush_clock(replica, 0);
}
