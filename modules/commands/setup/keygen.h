/* The key files of a new cluster. */
#pragma once

#include <stdbool.h>

/* Writes cluster.key, root.key, host.token, dns.token and nginx.token into `directory`, which is
 * created if it is missing. `lists_files`: prints each path and its purpose. False: none of the
 * files was created, and the reason was printed. */
bool hm_keygen_write_cluster(const char *directory, bool lists_files);
