/* The report of a command that waits for all nginx nodes. `report` is an untrusted JSON object with
 * the arrays `failed` and `missing`. */
#pragma once

#include <hivemind/command.h>
#include <hivemind/json.h>

/* Sends a request to the role `control`, and parses its reply into `*json`, which the caller must
 * free. Returns the exit code, after printing an error. */
int hm_request_report(struct hm_cli *cli, uint32_t number, struct hm_bytes body, uint32_t wait_ms,
                      json_t **json);
/* Adds a value to the JSON output. */
void hm_output_report(struct hm_cli *cli, const json_t *json);
/* Prints a warning if failed nginx nodes were not counted. `subject` names what has changed. */
void hm_nginx_warn_of_failed(struct hm_cli *cli, const json_t *report, const char *subject);
/* Returns the exit code. If some nodes have not applied the change, first prints the pending output
 * and an error. */
int hm_nginx_report_missing(struct hm_cli *cli, const json_t *report);
/* Appends the strings of an array, separated by commas. */
void hm_join_json_names(const json_t *names, struct hm_buf *out);
