#include "core/programs/hivemind/problems/undecided_rules.h"

#include "core/service/traffic_split.h"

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
    struct hm_buf splits;
};

/* Each command follows a separator. */
static void add_command(struct hm_buf *commands, const char *command)
{
    hm_buf_printf(commands, ", `%s`", command);
}

static size_t measure_commands(const struct choice *choice)
{
    return choice->deletions.size + choice->splits.size +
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
    hm_buf_append(out, choice->splits.data, choice->splits.size);
    return hm_buf_text(out) + strlen(", ");
}

static void free_choice(struct choice *choice)
{
    hm_buf_fini(&choice->deletions);
    hm_buf_fini(&choice->splits);
}

static void add_site(struct choice *choice, const char *site, const json_t *entry)
{
    if (!json_is_true(json_object_get(entry, choice->key))) {
        HM_LOCAL(hm_buf, command);
        const char *quote = *site == '*' ? "'" : "";
        hm_buf_printf(&command, "hivemind site delete %s%s%s", quote, site, quote);
        add_command(&choice->deletions, hm_buf_text(&command));
    } else {
        choice->needs_apply = true;
    }
}

static void add_split(struct choice *choice, const char *service, const json_t *entry)
{
    HM_LOCAL(hm_buf, command);
    struct hm_split split;
    (void)hm_split_read(hm_bytes_of_text(hm_json_text_at(entry, choice->key)), &split, nullptr);
    hm_split_write_command(service, &split, false, &command);
    add_command(&choice->splits, hm_buf_text(&command));
}

/* Ignores an invalid name, which could add words to a command. */
static void add_name(struct choice *kept, struct choice *restored, const json_t *entry,
                     struct hm_buf *names)
{
    const char *separator = names->size ? ", " : "";
    const char *site = hm_json_text_at(entry, "site");
    const char *split = hm_json_text_at(entry, "split");
    struct hm_name service;
    if (hm_name_is_vhost(hm_bytes_of_text(site))) {
        hm_buf_printf(names, "%s%s", separator, site);
        add_site(kept, site, entry);
        add_site(restored, site, entry);
    } else if (hm_name_set(&service, split, strlen(split)) && hm_name_is_service(&service)) {
        hm_buf_printf(names, "%sthe split of %s", separator, split);
        add_split(kept, split, entry);
        add_split(restored, split, entry);
    }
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
                              "the restored rules differ, and a new nginx would use them. To keep "
                              "the rules of nginx, run %s. To use the restored rules, run %s. "
                              "Affected nodes: %s",
                              list_commands(&kept, &kept_commands),
                              list_commands(&restored, &restored_commands),
                              hm_json_text_at(report, "nodes"));
        hm_problem_set_command(list, nullptr,
                               "hivemind site export; hivemind split  # shows the restored rules");
    }
    free_choice(&kept);
    free_choice(&restored);
}
