/* Fixes that several checks propose: set up, start, restart or reload the node, and edit its
 * configuration. */
#include "modules/lib/diagnosis/doctor.h"

#include "modules/lib/installer/request.h"

#include <string.h>

/* Without systemd: runs the node in the foreground, for the service manager that the user has. */
static void put_run(struct hm_doctor *doctor, const char *before, const char *comment)
{
    hm_doctor_fix_composed(doctor, "%shivemind run -c %s%s", before, doctor->file_word, comment);
}

void hm_doctor_fix_start(struct hm_doctor *doctor)
{
    if (*doctor->unit) {
        hm_doctor_fix(doctor, "systemctl start %s", doctor->unit);
    } else {
        put_run(doctor, "", "");
    }
}

void hm_doctor_fix_restart_with(struct hm_doctor *doctor, const char *between, const char *loss)
{
    HM_LOCAL(hm_buf, before);
    HM_LOCAL(hm_buf, comment);
    if (between) {
        hm_buf_printf(&comment, "  # %s", loss);
    }
    if (*doctor->unit && between) {
        hm_doctor_fix_composed(doctor, "systemctl stop %s; %s && systemctl start %s%s",
                               doctor->unit, between, doctor->unit, hm_buf_text(&comment));
    } else if (*doctor->unit) {
        hm_doctor_fix(doctor, "systemctl restart %s", doctor->unit);
    } else {
        if (doctor->pid) { /* `tail` waits for the old process, which locks the data directory */
            hm_buf_printf(&before, "kill %d; timeout 30 tail --pid=%d -f /dev/null || kill -9 %d; ",
                          doctor->pid, doctor->pid, doctor->pid);
        }
        hm_buf_printf(&before, "%s%s", between ? between : "", between ? "; " : "");
        put_run(doctor, hm_buf_text(&before), hm_buf_text(&comment));
    }
}

void hm_doctor_fix_restart(struct hm_doctor *doctor)
{
    hm_doctor_fix_restart_with(doctor, NULL, NULL);
}

void hm_doctor_fix_reload(struct hm_doctor *doctor)
{
    if (*doctor->unit) {
        hm_doctor_fix(doctor, "systemctl reload %s", doctor->unit);
    } else {
        hm_doctor_fix(doctor, "kill -HUP %d", doctor->pid);
    }
}

/* Appends text with escapes for both sides of sed's s/../../ command. */
static void put_pattern(struct hm_buf *out, const char *text)
{
    for (; *text; text++) {
        if (strchr("/\\.*[]^$&", *text)) {
            hm_put_u8(out, '\\');
        }
        hm_put_u8(out, (uint8_t)*text);
    }
}

void hm_doctor_fix_line(struct hm_doctor *doctor, const struct hm_conf_origin *at, const char *old,
                        const char *new)
{
    HM_LOCAL(hm_buf, script);
    hm_buf_printf(&script, "%us/", at->line);
    put_pattern(&script, old);
    hm_put_u8(&script, '/');
    put_pattern(&script, new);
    hm_buf_append_text(&script, "/");
    hm_doctor_fix(doctor, "sed -i %s %s", hm_buf_text(&script), at->file);
}

void hm_doctor_fix_no_node(struct hm_doctor *doctor)
{
    HM_AUTO(hm_doctor_fini) struct hm_doctor nginx = {.options = doctor->options};
    nginx.answers = hm_control_find_nginx(&nginx.client);
    hm_doctor_query_status(&nginx);
    const char *name = hm_doctor_status_field(&nginx, "name");
    if (name) {
        hm_doctor_fix(doctor,
                      "# if this machine runs only nginx, nothing is missing; check it with: "
                      "hivemind doctor --socket /run/hivemind/%s.sock",
                      name);
    }
    hm_doctor_fix(doctor, "hivemind init  # creates a new cluster; to join an existing cluster, "
                          "run `hivemind join -` instead");
}

bool hm_doctor_fix_clone(struct hm_doctor *doctor, bool may_be_original)
{
    bool has_two_nodes = strcmp(doctor->file, HM_SETUP_FILE) == 0 && hm_control_find_nginx(NULL);
    if (has_two_nodes) {
        const char *name = doctor->location.name.text;
        hm_doctor_fix(doctor,
                      "# Get a token with `hivemind token create --like %s`, and run this on the "
                      "clone (which may be the other machine). The clone starts without services:",
                      name);
        hm_doctor_fix(doctor,
                      may_be_original ? "# hivemind join --move --name %.50s-2 -  # discards the "
                                        "identity and the services of this machine"
                                      : "hivemind join --move --name %.50s-2 -  # discards the "
                                        "identity and the services of this machine",
                      name);
    }
    return has_two_nodes;
}
