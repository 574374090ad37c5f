/* Checks that no other process uses the addresses of the node's DNS server. */
#include "modules/commands/dns_admin/admin.h"
#include "modules/lib/installed_software/known_resolvers.h"

#include <string.h>
#include <unistd.h>

#define OTHER_DNS_PORT 5300u /* suggested alternative to port 53; port 5353 belongs to mDNS */

/* True if the owner is a resolver. It keeps its port, because this machine and its network use it
 * for all other names. */
static bool is_resolver(const struct hm_port_owner *owner)
{
    return hm_resolver_kind_of(owner->program, owner->unit) >= HM_RESOLVER_RESOLVED;
}

static void fix_dns_port(struct hm_doctor *doctor, const struct hm_conf_node *line,
                         const struct hm_port_owner *owner)
{
    struct hm_addr other = hm_doctor_address(doctor);
    if (!is_resolver(owner)) {
        hm_doctor_fix_port_owner(doctor, owner);
        hm_doctor_fix_restart(doctor);
        return;
    }
    /* If the resolver listens on only one address, the node can use the same port on another
     * address. */
    bool shares =
        hm_addr_reach(&owner->addr) != HM_REACH_NONE && !hm_addr_same_ip(&other, &owner->addr);
    other.port = shares ? HM_DNS_PORT : OTHER_DNS_PORT;
    const char *new = HM_ADDR_TEXT(&other);
    if (line) {
        hm_doctor_fix_line(doctor, &line->origin, line->text, new);
    } else {
        char directory[PATH_MAX];
        hm_settings_directory(doctor->file, directory);
        hm_doctor_fix(doctor, "mkdir -p %s && echo 'dns: {listen: [\"%s\"]}' > %s/dns-port.yaml",
                      directory, new, directory);
    }
    hm_doctor_fix_restart(doctor);
    if (strcmp(doctor->file, HM_DOCTOR_FILE) == 0) {
        hm_doctor_fix(doctor,
                      "hivemind init  # configures the resolver to forward the zones to the node");
    }
}

void hm_check_dns_port(struct hm_doctor *doctor)
{
    struct hm_addr own = hm_doctor_address(doctor);
    if (!doctor->has_settings || !hm_doctor_has_role(doctor, "dns")) {
        return;
    }
    const char *absent = hm_doctor_status_field(doctor, "dns.listen.absent");
    if (absent) { /* for example, one file was copied to all DNS servers */
        hm_doctor_note(doctor,
                       "`dns.listen` contains %s. Unless that is a virtual IP, replace it with an "
                       "address of this machine and restart the node",
                       absent);
    }
    const char *limit = hm_doctor_status_field(doctor, "dns.listen.limit");
    if (limit) {
        hm_doctor_note(
            doctor, "%s. Set `dns.listen` to the addresses that clients use, and restart the node",
            limit);
    }
    const struct hm_conf_node *section = hm_settings_section(&doctor->settings, "dns");
    const struct hm_conf_node *line = section ? hm_conf_first(section, "listen") : NULL;
    if (doctor->pid && geteuid() != 0) {
        hm_doctor_skip(doctor, "only root can see which process uses port %u", HM_DNS_PORT);
        return;
    }
    struct hm_port_owner owner;
    own.port = HM_DNS_PORT;
    if (!line && !hm_addr_is_none(&own) &&
        hm_doctor_report_port_owner(doctor, &own, "DNS", &owner)) {
        fix_dns_port(doctor, NULL, &owner);
    }
    for (; line && !hm_doctor_has_problem(doctor, "dns-port"); line = line->next) {
        struct hm_addr addr = line->addr;
        if (addr.port == 0) {
            addr.port = HM_DNS_PORT;
        }
        if (hm_doctor_report_port_owner(doctor, &addr, "DNS", &owner)) {
            fix_dns_port(doctor, line, &owner);
        }
    }
}
