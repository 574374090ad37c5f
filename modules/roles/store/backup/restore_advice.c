#include "modules/roles/store/backup/restore_advice.h"
#include "modules/roles/store/leftover_fix.h"

#include <hivemind/base.h>

#include <string.h>

#define DISCARDS_ROWS " --yes  # discards the rows that were written after the backup"

struct advice {
    const char *reason; /* the code in the JSON output */
    struct hm_buf text; /* follows "dataset NAME " */
    const char *before; /* precedes the command that names the dataset */
    const char *after;  /* follows that command */
    json_t *leftovers;  /* if not null, the commands import these files instead of the dump */
};

static void advice_fini(struct advice *advice)
{
    hm_buf_fini(&advice->text);
}

static void append_replica_nodes(const json_t *status, struct hm_buf *out)
{
    const char *separator = "";
    const json_t *replica;
    size_t i;
    json_array_foreach(json_object_get(status, "replicas"), i, replica) {
        const char *text = hm_json_text_at(replica, "node");
        struct hm_name node;
        const bool is_valid = hm_name_set(&node, text, strlen(text)) && hm_name_is_label(&node);
        hm_buf_printf(out, "%s%s", separator, is_valid ? text : "an unknown node");
        separator = ", ";
    }
}

static void explain_gone(struct advice *advice, const struct hm_dataset_survey *survey,
                         const char *saved_at)
{
    const struct hm_dataset_facts *facts = &survey->facts;
    json_t *leftovers = json_object_get(json_object_get(survey->status, "local"), "leftovers");
    struct hm_buf *text = &advice->text;
    if (json_array_size(leftovers)) {
        advice->reason = "leftover_file";
        advice->leftovers = leftovers;
        hm_buf_append_text(text, "is unavailable, but a file on this machine may have newer rows "
                                 "than the backup. To use the rows of that file");
    } else if (facts->was_dropped) {
        advice->reason = "dropped";
        hm_buf_printf(text, "was dropped after the backup. If you need its rows of %s", saved_at);
    } else if (facts->has_only_own_replicas && facts->has_file) {
        advice->reason = "unusable_file";
        hm_buf_printf(text,
                      "is unavailable, but the node's directory store/ still has files of that "
                      "dataset. To use its rows of %s instead",
                      saved_at);
    } else if (facts->has_only_own_replicas) {
        advice->reason = "other_store_node";
        hm_buf_append_text(text, "has lost its replica on this machine, but may have moved to "
                                 "another store node after the backup. If it has not moved");
    } else {
        advice->reason = "replicas_gone";
        hm_buf_append_text(text, "returns if its replicas on ");
        append_replica_nodes(survey->status, text);
        hm_buf_append_text(text, " still exist. If these machines are permanently lost, or the "
                                 "dataset was dropped after the backup");
    }
}

static void explain_state(struct advice *advice, const struct hm_dataset_survey *survey,
                          const char *saved_at)
{
    struct hm_buf *text = &advice->text;
    switch (survey->facts.state) {
    case HM_DATASET_RESPONDS:
        if (survey->facts.has_rows) {
            advice->reason = "has_rows";
            advice->after = " --yes  # revives the rows that were deleted after the backup";
            hm_buf_printf(text, "keeps its current rows. To add the rows of %s that it lacks",
                          saved_at);
        } else {
            advice->reason = "empty";
            advice->after = "";
            hm_buf_printf(text, "is available, and stays empty. If you need its rows of %s",
                          saved_at);
        }
        break;
    case HM_DATASET_MISSING:
        advice->reason = "missing";
        advice->after = "";
        hm_buf_printf(text,
                      "was not imported, because the restored cluster does not have it. If you "
                      "need its rows of %s, and no machine has newer rows",
                      saved_at);
        break;
    case HM_DATASET_GONE:
        explain_gone(advice, survey, saved_at);
        break;
    case HM_DATASET_SILENT:
        advice->reason = "no_response";
        hm_buf_append_text(text, "does not respond; `hivemind doctor` shows why. If its machines "
                                 "are permanently lost, wait until `hivemind store status` lists "
                                 "every replica as gone. After that");
        break;
    case HM_DATASET_NO_STORE_NODE:
        advice->reason = "no_store_node";
        advice->before = "hivemind role add store && ";
        hm_buf_append_text(text, "returns if its replicas on the machines that had the store role "
                                 "still exist. If these machines are permanently lost");
        break;
    }
}

/* Prints and clears `command`. */
static void print_command(struct hm_cli *cli, struct hm_buf *command)
{
    hm_cli_print(cli, "    %s", hm_buf_text(command));
    hm_cli_json_text(cli, nullptr, command->data, command->size);
    hm_buf_clear(command);
}

static void print_leftover_commands(struct hm_cli *cli, const struct hm_name *dataset,
                                    const json_t *leftovers)
{
    HM_LOCAL(hm_buf, command);
    hm_buf_printf(&command,
                  "hivemind store drop %s --yes  # discards the rows of stopped replicas on other "
                  "machines, and keeps the file",
                  dataset->text);
    print_command(cli, &command);
    const json_t *leftover;
    size_t i;
    json_array_foreach(leftovers, i, leftover) {
        const char *path = json_string_value(leftover);
        if (path && strchr(path, '.')) {
            HM_LOCAL(hm_buf, word);
            hm_cli_append_word(&word, path);
            hm_buf_printf(&command, HM_LEFTOVER_FIX("", path), hm_buf_text(&word),
                          (int)dataset->size, dataset->text);
            print_command(cli, &command);
        }
    }
}

void hm_restore_advise(struct hm_cli *cli, const struct hm_name *dataset,
                       const struct hm_dataset_survey *survey, const char *source,
                       const char *saved_at)
{
    HM_AUTO(advice_fini)
    struct advice advice = {.reason = "", .before = "", .after = DISCARDS_ROWS};
    explain_state(&advice, survey, saved_at);
    hm_cli_print(cli, "  dataset %s %s, run:", dataset->text, hm_buf_text(&advice.text));
    hm_cli_json_text(cli, "reason", advice.reason, strlen(advice.reason));
    hm_cli_json_array(cli, "commands");
    if (advice.leftovers) {
        print_leftover_commands(cli, dataset, advice.leftovers);
    } else {
        HM_LOCAL(hm_buf, command);
        hm_buf_printf(&command, "%shivemind store restore ", advice.before);
        hm_cli_append_word(&command, source);
        hm_buf_printf(&command, " %s%s", dataset->text, advice.after);
        print_command(cli, &command);
    }
    hm_cli_json_close(cli);
}
