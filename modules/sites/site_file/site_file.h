/* The format of a site file (docs/reference/sites.md), in YAML and in JSON. */
#pragma once

#include "core/base/hash_index.h"
#include "core/conf/tree.h"
#include "core/sites/site_advice.h"
#include "core/sites/site_declaration.h"

#include <jansson.h>

/* The keys of one site, and of a whole file. */
extern const struct hm_conf_schema hm_site_schema, hm_site_file_schema;

/* Valid and sorted declarations. A zeroed struct is an empty file. */
struct hm_site_file {
    struct hm_site_declaration *sites;
    size_t count;
    struct hm_site_place {
        struct hm_bytes name;
        const char *file;
        uint32_t line;
        size_t site; /* index in `sites` of the name's site, or of the target of its redirect */
    } *places;       /* of each name that was read, including the redirects */
    size_t place_count;
    struct hm_index by_name; /* of `places` */
    struct hm_arena arena;
};

/* Adds to `file` the list `sites` in `root`, which hm_conf_finish has accepted. The
 * file borrows nothing. Returns false after adding to `errors`; the file must then only be freed.
 */
HM_MUST_USE bool hm_site_file_read(struct hm_site_file *file, const struct hm_conf_node *root,
                                   struct hm_conf_errors *errors);
/* Likewise for untrusted YAML or JSON text. `name` is the name of the file in the errors. */
HM_MUST_USE bool hm_site_file_parse(struct hm_site_file *file, const char *name,
                                    struct hm_bytes text, struct hm_conf_errors *errors);
/* Returns NULL if the name was not read. */
const struct hm_site_place *hm_site_file_find_place(const struct hm_site_file *file,
                                                    struct hm_bytes name);
void hm_site_file_fini(struct hm_site_file *file);

/* Appends YAML that hm_site_file_parse reads as the same declarations. */
void hm_site_file_write(const struct hm_site_file *file, struct hm_buf *out);
/* Append a route, or the key `allow` with its value, as YAML in one line. */
void hm_site_write_route(const struct hm_declared_route *route, struct hm_buf *out);
void hm_site_write_allow(struct hm_bytes allow, struct hm_buf *out);
/* Return the same content as a new JSON value. */
json_t *hm_site_file_to_json(const struct hm_site_file *file);
json_t *hm_site_to_json(const struct hm_site_declaration *site);
json_t *hm_site_allow_to_json(struct hm_bytes allow);

/* Returns true if the site or one of its routes has an allowlist or a login. */
bool hm_site_restricts_clients(const struct hm_site_declaration *site);
/* Returns a NUL-terminated copy of a virtual host in lower case. */
struct hm_bytes hm_site_copy_name(struct hm_arena *arena, const char *text);
