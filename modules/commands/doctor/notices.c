/* Collects the notices of all nodes (core/wire/notice.h). They are never findings, because any
 * client can cause a notice. */
#include "modules/commands/doctor/notices.h"

#include "core/wire/notice.h"
#include "modules/commands/doctor/checks.h"

#include <hivemind/json.h>

#include <inttypes.h>
#include <stdio.h>

void hm_check_notices(struct hm_doctor *doctor)
{
    const struct hm_message query =
        HM_MSG(role_call, .role = hm_name_of("control"), .number = HM_NOTICES_COLLECT_REQUEST,
               .timeout_ms = hm_doctor_role_timeout_ms(doctor));
    struct hm_message reply;
    if (!doctor->has_control || doctor->control.status != HM_OK) {
        return; /* other checks report a control plane that is unavailable */
    }
    if (!hm_doctor_query(doctor, &query, HM_MSG_answer, &reply) || reply.answer.status != HM_OK) {
        hm_doctor_skip(doctor, "no control node has collected the notices; "
                               "search the nodes' logs for msg=\"notice\"");
        return;
    }
    doctor->notices = hm_arena_copy(&doctor->arena, reply.answer.data);
    struct hm_reader in = hm_reader_of(doctor->notices);
    struct hm_notice_report report;
    while (hm_notice_report_read(&in, &report)) {
        if (!report.has_responded) {
            hm_doctor_skip(doctor, "node %s did not respond", report.node.text);
        }
    }
}

/* Iterates over the notices of all nodes. Zero-initialize all fields except `reports`. */
struct notice_cursor {
    struct hm_reader reports;
    struct hm_reader notices;
    struct hm_notice_report report;
    struct hm_notice notice;
};

static bool read_next_notice(struct notice_cursor *cursor)
{
    while (!hm_notice_read(&cursor->notices, &cursor->notice)) {
        if (!hm_notice_report_read(&cursor->reports, &cursor->report)) {
            return false;
        }
        cursor->notices = hm_reader_of(cursor->report.notices);
    }
    return true;
}

static void print_occurrence(const struct hm_notice *notice, const struct hm_name *node)
{
    printf("  %s%son %s: ", notice->site, *notice->site ? " " : "", node->text);
    if (notice->count == 0) {
        printf("all paths are restricted; no request was refused yet\n");
        return;
    }
    printf("%" PRIu64 " time%s\n", notice->count, notice->count == 1 ? "" : "s");
    if (!hm_addr_is_none(&notice->peer) || *notice->path) {
        printf("    last request (unverified): peer %s, path \"%s\"\n",
               hm_addr_is_none(&notice->peer) ? "unknown" : HM_IP_TEXT(&notice->peer),
               notice->path);
    }
}

static const char *introduce_remedy(const struct hm_notice_rule_row *row)
{
    bool has_requests = row != &hm_notice_rules[HM_NOTICE_LOST_PORT] &&
                        row != &hm_notice_rules[HM_NOTICE_SAVED_ADDRESSES];
    return has_requests ? "Remedy, if these requests are legitimate" : "Remedy";
}

void hm_doctor_print_notices(const struct hm_doctor *doctor)
{
    HM_EACH(hm_notice_rules, HM_NOTICE_RULE_COUNT, row) {
        struct notice_cursor cursor = {.reports = hm_reader_of(doctor->notices)};
        bool has_heading = false;
        while (read_next_notice(&cursor)) {
            if (&hm_notice_rules[cursor.notice.rule] != row) {
                continue;
            }
            if (!has_heading) {
                printf("notice: %s: %s\n", row->code, row->effect);
            }
            has_heading = true;
            print_occurrence(&cursor.notice, &cursor.report.node);
        }
        if (has_heading) {
            printf("  %s: %s:\n    %s\n  Caution: %s.\n\n", introduce_remedy(row), row->remedy,
                   row->template, row->opens);
        }
    }
}

static json_t *describe_text(const char *text)
{
    return *text ? json_string(text) : json_null();
}

json_t *hm_doctor_describe_notices(const struct hm_doctor *doctor)
{
    json_t *all = json_array();
    struct notice_cursor cursor = {.reports = hm_reader_of(doctor->notices)};
    while (read_next_notice(&cursor)) {
        const struct hm_notice *notice = &cursor.notice;
        const struct hm_notice_rule_row *row = &hm_notice_rules[notice->rule];
        json_t *peer =
            describe_text(hm_addr_is_none(&notice->peer) ? "" : HM_IP_TEXT(&notice->peer));
        json_array_append_new(
            all, json_pack("{s:s, s:o, s:o, s:I, s:s, s:s, s:s, s:s, s:{s:o, s:o}}", "rule",
                           row->code, "site", describe_text(notice->site), "node",
                           hm_json_name(&cursor.report.node), "count", (json_int_t)notice->count,
                           "effect", row->effect, "remedy", row->remedy, "template", row->template,
                           "opens", row->opens, "unverified", "peer", peer, "path",
                           describe_text(notice->path)));
    }
    return all;
}
