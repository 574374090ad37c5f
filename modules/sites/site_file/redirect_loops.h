/* Finds redirects among declared names that never end. No I/O. */
#pragma once

#include "modules/sites/site_file/site_file.h"

/* A set of declared names. */
struct hm_declared_names {
    /* Reads a lowercase name, or returns false. The result may point into `arena`. */
    bool (*find)(const void *context, struct hm_bytes name, struct hm_arena *arena,
                 struct hm_declared_name *out);
    const void *context;
};

/* Returns true, and appends an error message, if a request for the site's front page or for one of
 * its routes is redirected forever in `names`, but not in `before`, which may be nullptr. Every
 * loop is found at one of its sites. */
bool hm_site_has_new_redirect_loop(const struct hm_site_declaration *site,
                                   const struct hm_declared_names *names,
                                   const struct hm_declared_names *before, struct hm_buf *why);
/* Returns the names of a file. The result borrows the file. */
struct hm_declared_names hm_site_file_names(const struct hm_site_file *file);
