#include "modules/lib/problems/undecided_rules.h"

#include "core/state/sites/kept_kinds.h"

#include <hivemind/system.h>

#include <string.h>

/* The problem takes no further name once its commands have this size, because its text has a limit.
 */
static constexpr size_t COMMANDS_BYTES_MAX = 500;

/* The commands with which the operator chooses one side. */
struct choice {
    const char *key;           /* of that side's rule in the reply */
    const char *apply_command; /* declares all sites of that side */
    /* A site that only the backup has can hold a name that the operator's file needs. A site that
     * only nginx has serves clients until the restored sites replace it. */
    bool deletes_first;
    bool needs_apply;
    struct hm_buf deletions;
    struct hm_buf settings; /* the commands of the other kinds */
};

/* Each command follows a separator. */
static void add_command(struct hm_buf *commands, const char *command)
{
    hm_buf_printf(commands, ", `%s`", command);
}

static size_t measure_commands(const struct choice *choice)
{
    return choice->deletions.size + choice->settings.size +
           (choice->needs_apply ? strlen(choice->apply_command) : 0);
}

/* Returns the list of a choice that has a command. The text belongs to `out`. */
static const char *list_commands(const struct choice *choice, struct hm_buf *out)
{
    if (choice->deletes_first) {
        hm_buf_append(out, choice->deletions.data, choice->deletions.size);
    }
    if (choice->needs_apply) {
        add_command(out, choice->apply_command);
    }
    if (!choice->deletes_first) {
        hm_buf_append(out, choice->deletions.data, choice->deletions.size);
    }
    hm_buf_append(out, choice->settings.data, choice->settings.size);
    return hm_buf_text(out) + strlen(", ");
}

static void free_choice(struct choice *choice)
{
    hm_buf_fini(&choice->deletions);
    hm_buf_fini(&choice->settings);
}

static void add_rule(struct choice *choice, const struct hm_kept_kind *kind, const json_t *entry)
{
    HM_LOCAL(hm_buf, command);
    const char *name = hm_json_text_at(entry, kind->word);
    if (kind->normalize) {
        const struct hm_bytes value = hm_bytes_of_text(hm_json_text_at(entry, choice->key));
        kind->write_command(name, value, hm_wall_ms(), &command);
        add_command(&choice->settings, hm_buf_text(&command));
    } else if (json_is_true(json_object_get(entry, choice->key))) {
        choice->needs_apply = true;
    } else {
        kind->write_command(name, (struct hm_bytes){}, 0, &command);
        add_command(&choice->deletions, hm_buf_text(&command));
    }
}

/* Ignores an invalid name, which could add words to a command. */
static void add_name(struct choice *kept, struct choice *restored, const json_t *entry,
                     struct hm_buf *names)
{
    const struct hm_kept_kind *kind =
        HM_FIND(hm_kept_kinds, HM_KEPT_KIND_COUNT, one,
                one->is_name(hm_bytes_of_text(hm_json_text_at(entry, one->word))));
    if (!kind) {
        return;
    }
    hm_buf_append_text(names, names->size ? ", " : "");
    if (kind->normalize) {
        hm_buf_printf(names, "the %s of ", kind->word);
    }
    hm_buf_append_text(names, hm_json_text_at(entry, kind->word));
    add_rule(kept, kind, entry);
    add_rule(restored, kind, entry);
}

void hm_undecided_rules_report(struct hm_bytes reply, struct hm_problem_list *list)
{
    json_auto_t *report =
        reply.size ? json_loadb((const char *)reply.data, reply.size, 0, nullptr) : nullptr;
    struct choice kept = {"kept", "hivemind site apply FILE", .deletes_first = true};
    struct choice restored = {"restored", "hivemind site export | hivemind site apply -"};
    bool is_partial = json_is_true(json_object_get(report, "partial"));
    HM_LOCAL(hm_buf, names);
    const json_t *entry;
    size_t i;
    json_array_foreach(json_object_get(report, "names"), i, entry) {
        if (names.size + measure_commands(&kept) + measure_commands(&restored) >
            COMMANDS_BYTES_MAX) {
            is_partial = true;
            break;
        }
        add_name(&kept, &restored, entry, &names);
    }
    if (names.size) {
        HM_LOCAL(hm_buf, kept_commands);
        HM_LOCAL(hm_buf, restored_commands);
        hm_problem_list_add(list, HM_PROBLEM_RULES_UNDECIDED, "",
                            "nginx keeps its rules from before the restore for %s%s",
                            hm_buf_text(&names), is_partial ? " and further names" : "");
        hm_problem_set_detail(list,
                              "the restored rules differ. To keep the rules of nginx, run %s. To "
                              "use the restored rules, run %s. Affected nodes: %s",
                              list_commands(&kept, &kept_commands),
                              list_commands(&restored, &restored_commands),
                              hm_json_text_at(report, "nodes"));
        hm_problem_set_command(
            list, nullptr,
            "hivemind site export; hivemind split; hivemind pause  # shows the restored rules");
    }
    free_choice(&kept);
    free_choice(&restored);
}
