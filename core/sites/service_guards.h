/* The guards of a service ("Guards" in docs/reference/sites.md): the restrictions of its declared
 * sites, for the requests that reach the service through none of those sites. No I/O.
 *
 * Guards are stored as text, with a newline and "PREFIX CLIENTS" for each guard. The text is empty
 * if the declarations restrict nothing, and is part of the format of nginx's saved table. */
#pragma once

#include "core/sites/site_access.h"

constexpr size_t HM_GUARDS_MAX = 256;
constexpr size_t HM_GUARDS_BYTES_MAX = 32768;
/* The guards that refuse every request. */
#define HM_GUARDS_CLOSED "\n/ "

struct hm_guard {
    struct hm_bytes prefix; /* a path of the backend; "/" covers all paths */
    struct hm_bytes allow;  /* as in a declaration */
};

/* Writes the guards that the declarations give `service` to an empty buffer. The work is limited:
 * beyond a limit, the guards admit fewer clients than the declarations do. */
void hm_guards_write(const struct hm_site_declaration *sites, size_t site_count,
                     const struct hm_name *service, struct hm_buf *out);

/* Removes the first guard from `rest`, an untrusted text. Returns false at the end. */
[[nodiscard]] bool hm_guards_next(struct hm_bytes *rest, struct hm_guard *out);
/* Likewise finds the next guard that restricts some interpretation of `path`. Start with `guards`
 * as `*rest`. Every restricting guard applies to a path with a dot segment. */
[[nodiscard]] bool hm_guards_next_restriction(struct hm_bytes guards,
                                              const struct hm_request_path *path,
                                              struct hm_bytes *rest, struct hm_guard *out);
/* Sets `allow` to the clients that the guards admit to `path`. */
void hm_guards_find_clients(struct hm_bytes guards, struct hm_bytes path, struct hm_buf *allow);
/* Returns true if the guards leave no path that admits all of `clients`, a value of `allow`. */
[[nodiscard]] bool hm_guards_close_all_paths(struct hm_bytes guards, struct hm_bytes clients);
/* Likewise for the clients of an undeclared name: everyone, or `private` for a private name. */
[[nodiscard]] bool hm_guards_close_name(struct hm_bytes guards, struct hm_bytes name);
