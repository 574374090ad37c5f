/* Public names that a release has changed or removed. The old spellings are not accepted; this
 * table supplies the error message that names the new spelling. */
#pragma once

#include "core/base/bytes.h"

/* Ends the errors for the options, keys and tags that the site file has replaced. */
#define HM_SITE_FILE_ADVICE                                                         \
    "declare allowlists, routes and redirects in the site file, as `hivemind help " \
    "declared-sites` describes"

enum hm_renamed_kind {
    HM_RENAMED_COMMAND,    /* the last word of a command */
    HM_RENAMED_OPTION,     /* a long option, with its dashes and without a value */
    HM_RENAMED_KEY,        /* a YAML key, a role, or a parameter of the HTTP API */
    HM_RENAMED_VARIABLE,   /* an nginx variable, without the dollar sign */
    HM_RENAMED_TOPIC,      /* a topic of `hivemind help` */
    HM_RENAMED_EVENT_KIND, /* a value of `hivemind events --kind` */
};

struct hm_renamed {
    enum hm_renamed_kind kind;
    const char *scope; /* the group of a command or the command of an option; otherwise "" */
    const char *old_name;
    const char *new_name;
    const char *message; /* the error, without a final period */
};

/* Looks up an old name. `scope` is a command line without the program name, such as "store set",
 * or "" for keys, variables, topics and event kinds. Returns a static row, or NULL if the
 * name was not renamed.
 *
 * Keys have no scope. The caller must check that `new_name` is valid where the key was found. */
const struct hm_renamed *hm_renamed_find(enum hm_renamed_kind kind, const char *scope,
                                         struct hm_bytes old_name);
