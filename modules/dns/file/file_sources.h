/* Zone files as a source of records (`sources: [{file: ..}]`). Files are read at the start and by a
 * reload, and their content is committed, so that all DNS servers answer alike. */
#pragma once

#include <hivemind/module.h>

struct hm_dns_file_sources;

/* Reads the files of a valid section, and adds their errors to `errors`. */
void hm_dns_file_sources_check(const struct hm_conf_node *section, struct hm_conf_errors *errors);

/* Schedules a commit of the zone file's content, or of its removal if the zone has no file. */
void hm_dns_file_sources_commit(struct hm_dns_file_sources *sources, const char *zone);
/* Returns true if the committed content matches the file, or if the file cannot be read. */
bool hm_dns_file_sources_agree(const struct hm_dns_file_sources *sources, const char *zone);
