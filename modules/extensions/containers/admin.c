/* The hooks of this module for `hivemind doctor` and `hivemind join --move`. */
#include "core/io/machine/systemd.h"
#include "modules/extensions/containers/container_services.h"

#include <hivemind/admin.h>
#include <string.h>
#include <unistd.h>

#define UNIT "hivemind-containers"

static void check_reader(struct hm_admin_call *call)
{
    const char *engine = hm_engine_find();
    struct hm_unit reader;
    /* Only the host role reports the status field `services`. */
    if (access(engine, F_OK) != 0 || !hm_systemd_runs() ||
        !hm_admin_status_field(call, "services")) {
        return;
    }
    hm_unit_query(UNIT, &reader);
    if (strcmp(reader.active, "active") != 0) {
        hm_admin_note(call,
                      "%s is running, but its containers are not registered from their labels. To "
                      "register them, run `systemctl enable --now " UNIT "`",
                      strstr(engine, "podman") ? "Podman" : "Docker");
    }
}

/* A clone also runs copies of the original's containers, whose labels would register the original's
 * services again. */
static void disable_reader(struct hm_admin_call *call)
{
    struct hm_unit unit = {0};
    HM_LOCAL(hm_buf, error);
    if (hm_systemd_runs()) {
        hm_unit_query(UNIT ".service", &unit);
    }
    if (!unit.enabled && unit.pid == 0) {
        return;
    }
    if (hm_unit_run_verb("disable", "--now", UNIT ".service", &error) == HM_OK) {
        hm_admin_note(call, "disabled " UNIT
                            ".service; enable it again to register the containers of this machine");
    } else {
        hm_admin_problem(call, "%.*s", HM_TEXT(error));
    }
}

static const struct hm_admin_check checks[] = {{"services", check_reader}, {0}};

extern const struct hm_admin hm_containers_admin;

const struct hm_admin hm_containers_admin = {
    .abi = HM_ABI, .checks = checks, .before_clone = disable_reader};
