/* The names that release 2.0 removed. Each use is a compile error that names the replacement. The
 * other headers include this header. */
#ifndef HIVEMIND_REMOVED_H
#define HIVEMIND_REMOVED_H

#define HM_PRAGMA(text)              _Pragma(#text)
#define HM_REMOVED_NAME(replacement) HM_PRAGMA(GCC error replacement)

#define HM_EXPOSED            HM_REMOVED_NAME("removed: use HM_EXPOSED_SECRETS_PREFIX")
#define HM_ROLE_OF_ZONES      HM_REMOVED_NAME("removed: use HM_ROLE_DNS")
#define HM_SCOPE_CLOSED       HM_REMOVED_NAME("removed: only declared sites have allowlists")
#define hivemind_lost         HM_REMOVED_NAME("removed: use hivemind_report_disconnect")
#define hm_bytes_begin        HM_REMOVED_NAME("removed: use hm_bytes_has_prefix")
#define hm_json_append_shown  HM_REMOVED_NAME("removed: use hm_json_append_escaped")
#define hm_module_may_command HM_REMOVED_NAME("removed: use hm_module_authorize_command")
#define hm_module_reaches     HM_REMOVED_NAME("removed: use hm_module_is_reachable")
#define hm_text_closer        HM_REMOVED_NAME("removed: use hm_text_best_match")

#endif
