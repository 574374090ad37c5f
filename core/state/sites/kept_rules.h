/* The rules (kept_kinds.h) that an nginx node keeps after a restore, because they differ from the
 * restored records (restore_records.h). The node routes by them, and reports them in its record of
 * HM_SCOPE_KEPT_RULES. A report is untrusted: commands compare with it, and a new nginx node
 * inherits it, but the cluster never adopts it. No I/O. */
#pragma once

#include "core/state/sites/kept_kinds.h"
#include "core/state/sites/restore_records.h"
#include "core/state/sites/site_preview.h"

/* The limit of a report, besides its size. The other names are reported when these are decided. */
constexpr size_t HM_KEPT_REPORT_NAMES_MAX = 4096;

/* A zeroed struct is empty. */
struct hm_kept_rules {
    /* Records of the kept kinds. An empty value means that nginx has no such record. */
    struct hm_records records;
    uint64_t generation; /* of the marker since which the rules are kept */
};

void hm_kept_rules_fini(struct hm_kept_rules *kept);

/* Appends the rules of any table of records. */
void hm_kept_rules_encode(const struct hm_records *records, struct hm_buf *out);
/* Adds the rules of such an untrusted list. Skips invalid names, and stops at malformed bytes. */
void hm_kept_rules_decode(struct hm_kept_rules *kept, struct hm_bytes list);

/* Adds an empty rule for each name that only `records` has. */
void hm_kept_rules_add_missing(struct hm_kept_rules *kept, const struct hm_records *records);
/* Removes the rules that follow the cluster: those that equal its records, and those that were
 * changed or decided after their marker. Without that marker, no rule remains, nor does a kind
 * that needs a higher level than the marker has. `decided` has the further names that a command is
 * about to decide, in HM_SCOPE_SITES; it may be nullptr. */
void hm_kept_rules_release(struct hm_kept_rules *kept, const struct hm_records *records,
                           const struct hm_records *decided);
/* Returns the records by which nginx routes. The result is `records`, or belongs to the zeroed
 * `overlay`, and is valid until `records` changes. */
[[nodiscard]] const struct hm_records *hm_kept_rules_apply(const struct hm_kept_rules *kept,
                                                           const struct hm_records *records,
                                                           struct hm_site_preview *overlay);
/* Returns the site whose decision ends a kept rule of HM_SCOPE_SITES: the rule's own name, or the
 * target of a redirect. Returns nothing if that target is a kept site, which stands for its
 * redirects. The result points into the records or into `arena`. */
[[nodiscard]] struct hm_bytes hm_kept_rules_find_site(const struct hm_kept_rules *kept,
                                                      const struct hm_records *records,
                                                      const struct hm_record *rule,
                                                      struct hm_arena *arena);

/* ---- reports ---- */

/* A zeroed struct is empty. */
struct hm_kept_report {
    struct hm_kept_rules rules;
    bool is_partial; /* further names differ */
};

void hm_kept_report_fini(struct hm_kept_report *report);
/* Appends the value of a node's record. Appends nothing if `records` has no marker. */
void hm_kept_report_write(const struct hm_kept_rules *kept, const struct hm_records *records,
                          struct hm_buf *out);
/* Fills an empty report from the value of a node's record, without the rules that follow the
 * cluster by now. */
void hm_kept_report_read(struct hm_kept_report *report, const struct hm_records *records,
                         struct hm_bytes value);
/* Returns true if the value of a node's record is a report on the newest marker. */
[[nodiscard]] bool hm_kept_report_is_current(const struct hm_records *records,
                                             struct hm_bytes value);
/* Fills an empty report with the rules of all nodes. Where nodes disagree, the rule of the first
 * node counts, unless another node's rules are kept since a later restore. Appends the names of the
 * nodes with kept rules to `nodes`, separated by ", ", unless `nodes` is nullptr. */
void hm_kept_reports_merge(struct hm_kept_report *merged, const struct hm_records *records,
                           struct hm_buf *nodes);
/* Returns true if a marker exists, and a member is an nginx node that has yet to report on it. */
[[nodiscard]] bool hm_kept_report_is_due(const struct hm_records *records,
                                         const struct hm_member *member);

/* ---- inheritance ---- */

/* Adds the reported rules, as hm_kept_reports_merge does with `kept` as the first node. Reports
 * that the backup contained count only while there is no current report. Call it after
 * hm_kept_rules_release. Stops at about 4 MiB of rules. */
void hm_kept_rules_inherit(struct hm_kept_rules *kept, const struct hm_records *records);
