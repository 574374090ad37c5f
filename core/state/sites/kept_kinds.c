#include "core/state/sites/kept_kinds.h"

#include "core/base/words.h"
#include "core/service/traffic_split.h"
#include "core/sites/service_pause.h"
#include "core/sites/site_declaration.h"
#include "core/wire/feature.h"

#include <hivemind/sites.h>

#include <inttypes.h>
#include <string.h>

static constexpr uint64_t MINUTE_MS = 60'000;

static bool is_service(struct hm_bytes name)
{
    struct hm_name service;
    return hm_name_set(&service, (const char *)name.data, name.size) &&
           hm_name_is_service(&service);
}

/* ---- sites ---- */

static void write_site_command(const char *name, struct hm_bytes, uint64_t, struct hm_buf *out)
{
    hm_buf_append_text(out, "hivemind site delete ");
    hm_text_put_word(out, name);
}

/* ---- splits ---- */

static void normalize_split(struct hm_bytes value, struct hm_buf *out)
{
    struct hm_split split;
    if (hm_split_read(value, &split, nullptr)) {
        hm_split_write(&split, out);
    }
}

static void write_split_command(const char *name, struct hm_bytes value, uint64_t,
                                struct hm_buf *out)
{
    struct hm_split split;
    if (!hm_split_read(value, &split, nullptr)) {
        split = (struct hm_split){};
    }
    hm_split_write_command(name, &split, false, out);
}

/* ---- pauses ---- */

static void normalize_pause(struct hm_bytes value, struct hm_buf *out)
{
    if (value.size) {
        const struct hm_pause pause = hm_pause_read(value);
        hm_pause_write(&pause, out);
    }
}

/* The command stands between backquotes in a text of limited size, so the placeholder replaces a
 * value that is too long, or that could seem to begin another command. */
static void put_option(struct hm_buf *out, const char *option, struct hm_bytes value,
                       const char *placeholder)
{
    if (value.size == 0) {
        return;
    }
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, word);
    hm_buf_set(&text, value);
    hm_text_put_word(&word, hm_buf_text(&text));
    const bool is_printable =
        word.size <= HM_PAUSE_MESSAGE_BYTES_MAX + strlen("''") && !strchr(hm_buf_text(&word), '`');
    hm_buf_printf(out, " %s %s", option, is_printable ? hm_buf_text(&word) : placeholder);
}

/* An overdue pause is still a pause, and gets the default duration. */
static void write_pause_command(const char *name, struct hm_bytes value, uint64_t now_ms,
                                struct hm_buf *out)
{
    if (value.size == 0) {
        hm_buf_printf(out, "hivemind resume %s", name);
        return;
    }
    const struct hm_pause pause = hm_pause_read(value);
    hm_buf_printf(out, "hivemind pause %s", name);
    if (pause.end_ms > now_ms) {
        const uint64_t left_ms = hm_min(pause.end_ms - now_ms, (uint64_t)HM_PAUSE_DURATION_MS_MAX);
        hm_buf_printf(out, " --for %" PRIu64 "m", (left_ms + MINUTE_MS - 1) / MINUTE_MS);
    }
    put_option(out, "--except", pause.except, "NETWORKS");
    put_option(out, "--message", pause.message, "TEXT");
}

/* ---- the table ---- */

const struct hm_kept_kind hm_kept_kinds[HM_KEPT_KIND_COUNT] = {
    {HM_SCOPE_SITES, "site", 0, hm_name_is_vhost, nullptr, write_site_command},
    {HM_SCOPE_SPLITS, "split", 0, is_service, normalize_split, write_split_command},
    {HM_SCOPE_PAUSES, "pause", HM_FEATURE_3_1, is_service, normalize_pause, write_pause_command},
};

const struct hm_kept_kind *hm_kept_kind_find(const char *scope)
{
    return HM_FIND(hm_kept_kinds, HM_KEPT_KIND_COUNT, kind, strcmp(kind->scope, scope) == 0);
}
