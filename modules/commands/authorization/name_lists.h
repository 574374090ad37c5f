/* Name lists on the command line: the option --names, and the lists that the cluster has stored. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "core/state/authorization/name_lists.h"

/* Parses the value of --names, and converts it to lowercase in place. The result is a valid list
 * or HM_NAMES_ANY, and points into `text`. A bad value ends the program with a usage error. */
struct hm_bytes hm_option_names(struct argp_state *state, char *text);
/* Returns a list as the value of --names. */
struct hm_bytes hm_names_as_option(struct hm_bytes names);

/* The stored lists, with the keys of a message name_lists_reply. A zeroed struct is empty. */
struct hm_name_lists {
    struct hm_pair *items; /* sorted by key */
    size_t count;
    struct hm_arena arena;
};

/* Fetches all lists, and invalidates the client's last reply. Returns EXIT_OK, or the exit code
 * after printing the reason. */
int hm_name_lists_fetch(struct hm_client *client, struct hm_name_lists *out);
/* Returns the patterns of the record at `path`, or HM_NAMES_ANY. */
struct hm_bytes hm_name_lists_find(const struct hm_name_lists *lists,
                                   struct hm_authorization_record_path path);
void hm_name_lists_fini(struct hm_name_lists *lists);

/* Prints the lists of machines and lite clients, and returns the exit code. */
int hm_name_lists_print(struct hm_invocation *invocation);
