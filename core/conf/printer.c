#include "core/conf/printer.h"

#include "core/conf/value.h"

void hm_conf_describe_value(const struct hm_conf_key *key, struct hm_buf *out)
{
    static const char *const shapes[] = {
        [HM_CONF_ONE] = "",
        [HM_CONF_LIST] = "list: ",
        [HM_CONF_TABLE] = "map of names to: ",
        [HM_CONF_LISTS] = "map of names to lists of: ",
    };
    hm_buf_append_text(out, shapes[key->shape]);
    hm_buf_append_text(out, hm_conf_type_terms(key->type)->word);
    for (const char *const *choice = key->choices; choice && *choice; choice++) {
        hm_buf_printf(out, "%s%s", choice == key->choices ? " of " : ", ", *choice);
    }
    if (key->min != 0 || key->max != 0) {
        hm_buf_append_text(out, " from ");
        hm_conf_number_print(key->type, key->min, out);
        if (key->max >= key->min) {
            hm_buf_append_text(out, " to ");
            hm_conf_number_print(key->type, key->max, out);
        } else {
            hm_buf_append_text(out, " upward");
        }
    }
    hm_buf_printf(out, "%s%s", key->unit ? " " : "", key->unit ? key->unit : "");
}

void hm_conf_describe_default(const struct hm_conf_key *key, struct hm_buf *out)
{
    if (key->required) {
        hm_buf_append_text(out, key->one_of ? "one of these is required" : "required");
    } else if (key->fallback) {
        hm_buf_printf(out, "`%s`", key->fallback);
    } else if (key->type == HM_CONF_MAP && !key->absent) {
        hm_buf_append_text(out, key->shape == HM_CONF_ONE ? "see below" : "none, see below");
    } else {
        hm_buf_append_text(out, key->absent ? key->absent : "none");
    }
}

static void manual_row(const struct hm_conf_key *key, bool live, struct hm_buf *out)
{
    hm_buf_printf(out, "| `%s` | ", key->name);
    hm_conf_describe_value(key, out);
    hm_buf_append_text(out, " | ");
    hm_conf_describe_default(key, out);
    hm_buf_printf(out, " | %s | %s |\n", live ? "yes" : "restart", key->help);
}

static void manual_section(const struct hm_conf_schema *schema, const char *title, const char *path,
                           unsigned level, bool live, struct hm_buf *out)
{
    hm_buf_printf(out, "%.*s %s\n\n", (int)hm_min(level, 6), "######", title);
    if (schema->help) {
        hm_buf_printf(out, "%s\n\n", schema->help);
    }
    if (schema->count) {
        hm_buf_append_text(out, "| key | value | default | live | description |\n"
                                "|---|---|---|---|---|\n");
    }
    for (size_t i = 0; i < schema->count; i++) {
        manual_row(&schema->keys[i], live || schema->keys[i].live, out);
    }
    hm_buf_append_text(out, schema->count ? "\n" : "");
    HM_EACH(schema->keys, schema->count, key) {
        if (!key->child) {
            continue;
        }
        static const char *const marks[] = {"", "[]", ".NAME", ".NAME[]"};
        HM_LOCAL(hm_buf, child);
        hm_buf_printf(&child, "%s%s%s%s", path, *path ? "." : "", key->name, marks[key->shape]);
        HM_LOCAL(hm_buf, heading);
        hm_buf_printf(&heading, "`%s`", hm_buf_text(&child));
        /* A live list or table of maps changes as a whole. */
        bool child_live = live || (key->live && key->shape != HM_CONF_ONE);
        manual_section(key->child, hm_buf_text(&heading), hm_buf_text(&child), level + 1,
                       child_live, out);
    }
}

void hm_conf_print_manual(const struct hm_conf_schema *schema, const char *title,
                          struct hm_buf *out)
{
    manual_section(schema, title, "", 2, false, out);
}
