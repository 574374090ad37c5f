/* Notes the appliances that only this host announces. An appliance is another machine that runs no
 * node. Its instance leaves DNS and nginx with the announcing host, although it keeps working. */
#include "modules/commands/doctor/checks.h"

#include "core/io/os/interface_addresses.h"
#include "core/service/tags/managed_check.h"
#include "core/state/view/members.h"

#include <hivemind/sites.h>

/* Each appliance costs a query. */
static constexpr size_t APPLIANCES_MAX = 64;

/* Returns true for an address on a bridge without a physical port. */
static bool is_on_guest_network(const struct hm_addr *addr)
{
    struct hm_link_addr links[HM_ROUTE_LINK_ADDRS_MAX];
    const size_t count = hm_route_link_addrs(links);
    return HM_FIND(links, count, link,
                   link->spare && link->is_virtual &&
                       hm_addr_same_network(&link->addr, link->prefix_bits, addr)) != nullptr;
}

/* A container or a virtual machine of this machine stops with the machine in any case. */
static bool is_appliance(const struct hm_instance_view *instance)
{
    const struct hm_addr own = hm_tags_address(instance->tags, instance->tags_count);
    return !hm_addr_is_none(&own) && !hm_route_is_own(&own) && !is_on_guest_network(&own) &&
           !hm_tags_have_managed_check(instance->tags, instance->tags_count);
}

static bool serves_sites(const struct hm_member *member)
{
    return hm_member_has_role(member, HM_NGINX_ROLE) &&
           !hm_member_has_role(member, HM_NGINX_NO_SITES);
}

/* Returns true if a second host would keep an appliance available while this machine is down. That
 * requires another nginx machine or, in a cluster without nginx, another host. */
static bool has_other_machine(struct hm_doctor *doctor)
{
    struct hm_message reply;
    if (!hm_doctor_query(doctor, &HM_MSG(members_query), HM_MSG_members_reply, &reply)) {
        return false;
    }
    const struct hm_members_reply *all = &reply.members_reply;
    const bool has_nginx =
        HM_FIND(all->members, all->members_count, view, serves_sites(&view->member));
    HM_EACH(all->members, all->members_count, view) {
        const struct hm_member *member = &view->member;
        const bool is_candidate =
            has_nginx ? serves_sites(member) : hm_member_has_role(member, HM_ROLE_HOST);
        if (is_candidate && !hm_route_is_own(&member->addr)) {
            return true;
        }
    }
    return false;
}

/* Returns false if the query fails. */
static bool is_only_announcer(struct hm_doctor *doctor, const struct hm_instance_view *instance)
{
    struct hm_message reply;
    const struct hm_instances_reply *all = &reply.instances_reply;
    const struct hm_message query =
        HM_MSG(instances_page_query, .services = &(struct hm_label){instance->service},
               .services_count = 1);
    return hm_doctor_query(doctor, &query, HM_MSG_instances_reply, &reply) &&
           !HM_FIND(all->instances, all->instances_count, other,
                    !hm_name_equal(&other->host, &instance->host) &&
                        hm_addr_equal(&other->addr, &instance->addr));
}

void hm_doctor_note_appliances(struct hm_doctor *doctor)
{
    const struct hm_instances_reply *own = &doctor->services;
    size_t count = 0;
    HM_EACH(own->instances, own->instances_count, instance) {
        if (!is_appliance(instance)) {
            continue;
        }
        if (count == APPLIANCES_MAX || (count == 0 && !has_other_machine(doctor))) {
            return;
        }
        count++;
        if (is_only_announcer(doctor, instance)) {
            hm_doctor_note(doctor,
                           "only this host announces service %s at %s, which is another machine, "
                           "so that instance is unavailable while this host is drained or down. "
                           "Register the same address on a second host, and on every nginx "
                           "machine: see `hivemind help register-services`",
                           instance->service.text, HM_ADDR_TEXT(&instance->addr));
        }
    }
}
