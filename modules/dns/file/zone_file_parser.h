/* Parses zone files, also called master files (RFC 1035, section 5), with $INCLUDE, $TTL and
 * unknown types (RFC 3597). */
#pragma once

#include "core/conf/error_list.h"
#include "dns_processor/records/zone_content.h"
#include "dns_processor/wire/name.h"

#include <sys/stat.h>

struct hm_dns_file_reader {
    void *context;
    /* Reads a file, but at most `max_bytes` + 1 bytes, and sets its owner, group and mode in
     * `about`. Returns NULL, or the reason of an error. */
    const char *(*open)(void *context, const char *path, size_t max_bytes, struct hm_buf *out,
                        struct stat *about);
    /* Called for every record, in the order of the file. */
    void (*deliver)(void *context, const struct hm_dns_file_record *record,
                    struct hm_conf_errors *errors);
    /* Refuse valid syntax that nobody can mean: a raw control or non-ASCII byte in an owner name,
     * and a no-break space or typographic quote outside quotes. Not for the files of the
     * configuration, where a refusal could make a served zone unloadable. */
    bool is_strict;
};

/* Parses a zone file. Adds errors to `errors`, and stops after HM_CONF_ERRORS_MAX errors or when
 * a limit is reached. `from` is the position in the configuration that refers to the file, or
 * NULL if the file was given on the command line. File names in record positions are `path` or
 * are allocated from `arena`. */
void hm_dns_file_read(const struct hm_dns_file_reader *reader, const char *path,
                      const struct hm_dns_name *zone, const struct hm_conf_origin *from,
                      struct hm_arena *arena, struct hm_conf_errors *errors);

/* For hm_dns_file_reader.open: reads a file from the disk. `context` is not used. */
const char *hm_dns_file_open(void *context, const char *path, size_t max_bytes, struct hm_buf *out,
                             struct stat *about);
