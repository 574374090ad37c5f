/* Limits for datasets. The disk space limits are in replication.c. */
#pragma once

/* Limits for a row that a client writes. A row must fit into a replication response (pull_page.h)
 * and into an HTTP request body (modules/roles/http/server/server.c). The size is that of the
 * fields as compact JSON. Backups contain rows up to these limits, so the limits must never
 * decrease. */
#define HM_ROW_KEY_BYTES_MAX  1024u
#define HM_ROW_BYTES_MAX      (600u << 10)
#define HM_ROW_FIELDS_MAX     1026u
#define HM_ROW_NAME_BYTES_MAX 255u /* maximum size of a field name */
#define HM_ROW_LEVELS_MAX     32u  /* maximum nesting depth of objects and arrays */
/* Maximum size of a file in a row; fits HM_ROW_BYTES_MAX in base64. */
#define HM_ROW_FILE_BYTES_MAX (380u << 10)

#define HM_STORE_REPLICAS_MAX 64u         /* maximum number of replicas per dataset */
#define HM_STORE_QUERY_BYTES  (64u << 20) /* memory limit for a client's SELECT */
