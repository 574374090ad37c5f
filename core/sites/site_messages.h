/* Converts declared sites (site_structs.h) from and to messages. No I/O.
 *
 * An encoder writes the oldest message that can express all its sites. The records of earlier
 * releases thus need no migration, and every voter and every replay writes the same record.
 *
 * A decoder accepts untrusted input in the messages of all releases. It allocates lists in `arena`,
 * and the texts point into the input. It never omits a key: it returns HM_WRONG_FEATURE for a key
 * that this release does not know, and HM_BAD_BYTES for any other malformed input, such as a
 * repeated key or a text that is not canonical. `out` is then unchanged. */
#pragma once

#include "core/sites/site_declaration.h"

/* Appends the value of the record for a name. The declaration must be valid. */
void hm_declared_name_encode(const struct hm_declared_name *name, struct hm_buf *out);
/* Also validates the declaration. Returns false for any error. */
HM_MUST_USE bool hm_declared_name_decode(struct hm_bytes value, struct hm_arena *arena,
                                         struct hm_declared_name *out);

/* Returns the key with the highest feature level in the request, as hm_site_find_newest_key does,
 * and sets `site` to the name of its site. */
[[nodiscard]] const struct hm_site_key *
hm_request_sites_find_newest_key(const struct hm_request_sites *request, struct hm_bytes *site);
/* Returns the entry for the log, which points into `request` and `arena`. */
[[nodiscard]] struct hm_message hm_request_sites_to_message(const struct hm_request_sites *request,
                                                            struct hm_arena *arena);
[[nodiscard]] struct hm_request_sites
hm_request_sites_from_2_0(const struct hm_request_sites_2_0 *request, struct hm_arena *arena);
[[nodiscard]] enum hm_status
hm_request_sites_from_keyed(const struct hm_request_keyed_sites *request, struct hm_arena *arena,
                            struct hm_request_sites *out);

void hm_sites_command_encode(const struct hm_sites_command *command, struct hm_buf *out);
/* Also refuses a text that is not plain (core/base/utf8.h). */
[[nodiscard]] enum hm_status hm_sites_command_decode(struct hm_bytes body, struct hm_arena *arena,
                                                     struct hm_sites_command *out);

void hm_sites_page_encode(const struct hm_sites_page *page, struct hm_buf *out);
[[nodiscard]] enum hm_status hm_sites_page_decode(struct hm_bytes body, struct hm_arena *arena,
                                                  struct hm_sites_page *out);
