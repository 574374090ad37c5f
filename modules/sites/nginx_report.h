/* The end of a command that waits for all nginx nodes. `report` is an untrusted JSON object with
 * the arrays `failed` and `missing`. */
#pragma once

#include <hivemind/json.h>

/* Prints a warning if failed nginx nodes were not counted. `subject` names what has changed. */
void hm_nginx_warn_of_failed(struct hm_cli *cli, const json_t *report, const char *subject);
/* Returns the exit code. If some nodes have not applied the change, first prints the pending output
 * and an error. */
int hm_nginx_report_missing(struct hm_cli *cli, const json_t *report);
/* Appends the strings of an array, separated by commas. */
void hm_join_json_names(const json_t *names, struct hm_buf *out);
