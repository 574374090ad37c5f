#include "modules/sites/traffic/traffic_round.h"

#include "core/base/memory.h"
#include "core/wire/traffic_requests.h"
#include "ngx_hivemind/protocol/requests.h"

#include <sodium.h>

/* A result stays valid for longer if it was expensive to collect. */
#define VALID_MS_MIN       1000u
#define VALID_MS_MAX       10000u
#define BYTES_PER_VALID_MS 100u

void hm_traffic_round_init(struct hm_traffic_round *round, const struct hm_module_ctx *ctx,
                           const struct hm_name *service)
{
    *round = (struct hm_traffic_round){.phase = HM_ROUND_COLLECTING,
                                       .service = *service,
                                       .index = hm_module_index(ctx),
                                       .until = hm_module_now(ctx) + HM_TRAFFIC_WAIT_MS};
    hm_nginx_fanout_init(&round->fanout, ctx);
    round->sources = hm_alloc(round->fanout.count, sizeof *round->sources);
    randombytes_buf(&round->sums.seed, sizeof round->sums.seed);
}

bool hm_traffic_round_take_reply(struct hm_traffic_round *round, uint64_t id,
                                 const struct hm_reply *reply, hm_ms now)
{
    struct hm_nginx_target *target = hm_nginx_fanout_end_request(&round->fanout, id, now);
    if (!target || round->phase != HM_ROUND_COLLECTING) {
        return false;
    }
    struct hm_traffic_source *source = &round->sources[target - round->fanout.targets];
    if (reply->status == HM_OK) {
        hm_buf_set(&source->reply, reply->body);
        target->is_done = true;
    } else if (reply->status == HM_NOT_READY || reply->status == HM_NOT_LEADER) {
        source->state = HM_TRAFFIC_STARTING;
    }
    return true;
}

static void merge_reply(struct hm_traffic_round *round, struct hm_traffic_source *source)
{
    if (hm_traffic_sums_merge(&round->sums, hm_buf_view(&source->reply), &source->window_ms)) {
        source->state =
            source->window_ms < HM_TRAFFIC_WINDOW_MS_MIN ? HM_TRAFFIC_STARTING : HM_TRAFFIC_OK;
    }
    round->merged_bytes += source->reply.size;
    hm_buf_fini(&source->reply);
}

hm_ms hm_traffic_round_step(struct hm_traffic_round *round, struct hm_module_ctx *ctx)
{
    hm_ms now = hm_module_now(ctx);
    struct hm_traffic_source *source =
        HM_FIND(round->sources, round->fanout.count, one, one->reply.size);
    if (source) {
        merge_reply(round, source);
        return now + 1;
    }
    if (now < round->until && !hm_nginx_fanout_is_done(&round->fanout)) {
        hm_ms send_at =
            hm_nginx_fanout_send(&round->fanout, ctx, HM_NGINX_REQUEST_TRAFFIC,
                                 hm_name_bytes(&round->service), (uint32_t)(round->until - now));
        return hm_min(send_at, round->until);
    }
    hm_ms valid_ms = VALID_MS_MIN + round->merged_bytes / BYTES_PER_VALID_MS;
    hm_traffic_sums_finish(&round->sums);
    round->phase = HM_ROUND_FINISHED;
    round->until = now + hm_min(valid_ms, VALID_MS_MAX);
    return round->until;
}

void hm_traffic_round_fini(struct hm_traffic_round *round)
{
    HM_FREE_ALL(round->sources, round->fanout.count, source, hm_buf_fini(&source->reply));
    hm_nginx_fanout_fini(&round->fanout);
    hm_traffic_sums_fini(&round->sums);
    *round = (struct hm_traffic_round){0};
}
