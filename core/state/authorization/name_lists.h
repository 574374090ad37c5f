/* The stored name lists (core/service/name_list.h). They are records of scope permits, whose values
 * are messages `name_list`:
 *
 *   names/host/NAME   the list of a machine and its nginx instance, or of a lite client
 *   names/all-lites   the list of the lite clients that have no authorization record
 *   names/token/ID    the list that a join token gives to its machines
 *
 * A host without a record is unrestricted, and costs one lookup. The lists are separate from the
 * authorization and token records, whose format release 1.0 has fixed. A machine's list is written
 * before its authorization record and deleted after it, so a node that has the authorization
 * record also has the list. A machine with role control has no list.
 *
 * The text of a returned list points into its record, and is valid until the records change. */
#pragma once

#include "core/service/name_list.h"
#include "core/state/authorization/authorization.h"

#define HM_NAME_LISTS_PREFIX "names/"
/* The keys after that prefix. */
#define HM_NAME_LIST_HOST      "host/"
#define HM_NAME_LIST_ALL_LITES "all-lites"
#define HM_NAME_LIST_TOKEN     "token/"

/* Returns the path of a host's list; for the empty name, the path of the list of all lite
 * clients. */
struct hm_authorization_record_path hm_name_list_path(const struct hm_name *host);
struct hm_authorization_record_path hm_name_list_token_path(uint32_t token);
/* The inverse of hm_name_list_path(). Returns false for any other key of scope permits. */
bool hm_name_list_read_path(struct hm_bytes key, struct hm_name *host);

/* The names of the hosts to which the list of a machine can apply. */
struct hm_name_list_hosts {
    struct hm_name names[2]; /* the machine, and its nginx instance */
};
struct hm_name_list_hosts hm_name_list_hosts_of(const struct hm_name *holder);

/* Decodes the value of a record. A malformed value yields a list that permits nothing. */
struct hm_name_list hm_name_list_read(struct hm_bytes value);
/* Finds the list at `path`. Returns false, with `out` unchanged, if there is no such record. */
bool hm_view_name_list(const struct hm_view *view, struct hm_authorization_record_path path,
                       struct hm_name_list *out);
/* Returns the patterns at `path`, or HM_NAMES_ANY if there is no such record. */
struct hm_bytes hm_view_names(const struct hm_view *view, struct hm_authorization_record_path path);
/* Finds the list that applies to a node or, with `is_lite`, to a lite client. Returns false, with
 * `out` unchanged, if the host is unrestricted. */
bool hm_view_name_list_of(const struct hm_view *view, const struct hm_id *id,
                          const struct hm_name *name, bool is_lite, struct hm_name_list *out);
/* Fills in the next page of lists. The page points into `arena` and into the records. */
void hm_view_name_lists(const struct hm_view *view, const struct hm_name_lists_query *query,
                        struct hm_arena *arena, struct hm_name_lists_reply *out);
