/* The command that imports a leftover file, which has rows that belong to no dataset. `hivemind
 * doctor` and `hivemind store restore` suggest that command. */
#pragma once

#include "modules/roles/store/replica.h"

#include <string.h>

/* The status has a field with this prefix and the name of each leftover file. */
#define HM_LEFTOVER_FIELD "leftover_file."

/* `read` is a command that prints the file's rows. The fix deletes the file only if `read` has
 * succeeded (hence no pipe), and if the node still reports the file, which may have become a
 * replica again. That check follows `store create`, because a node does not reclaim a file once
 * another dataset has the name. */
#define HM_LEFTOVER_COMMAND(read)                                                \
    "f=%s && d=%.*s && " read " >/root/rows && "                                 \
    "(hivemind store status $d >/dev/null 2>&1 || hivemind store create $d) && " \
    "(hivemind status --format json | grep -qF \"\\\"" HM_LEFTOVER_FIELD         \
    "$(basename \"$f\")\\\":\" || "                                              \
    "! echo \"not a leftover file: $f\") && "                                    \
    "hivemind store export $d >/root/before-$(date +%%s) && "                    \
    "hivemind store import $d </root/rows && rm \"$f\""                          \
    "  # overwrites /root/rows and the rows with the same keys, and deletes the leftover file"

/* A printf format: the literal `text`, and then the command for the file at `path`, whose name has
 * a suffix. The arguments are the path, and the size and the text of the dataset's name. */
#define HM_LEFTOVER_FIX(text, path)                                                              \
    (strcmp(strrchr(path, '.'), "." HM_STORE_QUARANTINE) == 0                                    \
         ? text HM_LEFTOVER_COMMAND("cat \"$f\"")                                                \
         : text HM_LEFTOVER_COMMAND("sqlite3 -readonly \"$f\" \"SELECT json_object('put', key, " \
                                    "'row', json(row)) FROM rows\""))
