/* Checks that clients on the Internet cannot bypass nginx, and with it TLS and IP allowlists, by
 * connecting directly to a backend on this machine. */
#include "core/sites/site_declaration.h"
#include "modules/commands/nginx/admin.h"

#include "core/conf/networks.h"
#include "core/io/os/interface_addresses.h"
#include "core/service/instance_pager.h"
#include "core/service/site_selection.h"
#include "core/service/tags/files_tag.h"
#include "core/service/tags/relay_tag.h"
#include "modules/commands/nginx/site_reader.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/json.h>
#include <hivemind/sites.h>

#include <string.h>

#define PORTS_MAX 256u /* to examine; each lookup scans /proc */

/* ---- protected sites ---- */

/* Returns true if a certificate has the name of the site, or a wildcard that matches the site. */
static bool has_certificate(const json_t *certificates, struct hm_bytes site)
{
    const uint8_t *dot = memchr(site.data, '.', site.size);
    struct hm_bytes parent = {dot, dot ? site.size - (size_t)(dot - site.data) : 0};
    size_t i;
    const json_t *certificate;
    json_array_foreach(certificates, i, certificate) {
        const char *name = hm_json_text_at(certificate, "site");
        bool matches =
            hm_text_is(site, name) || (dot && *name == '*' && hm_text_is(parent, name + 1));
        if (matches && json_integer_value(json_object_get(certificate, "ends"))) {
            return true;
        }
    }
    return false;
}

/* Appends what protects the instance's virtual hosts, such as "HTTPS for shop.example.org".
 * Returns false if nothing does. */
static bool describe_protection(const struct hm_instance_view *instance, const json_t *certificates,
                                struct hm_buf *out)
{
    bool has_allowlist =
        hm_tags_required_traits(instance->tags, instance->tags_count) & HM_SITE_RESTRICTED;
    HM_EACH(instance->vhosts, instance->vhosts_count, vhost) {
        if (has_allowlist || has_certificate(certificates, vhost->name)) {
            hm_buf_printf(out, "%s for %.*s", has_allowlist ? "the IP allowlist" : "HTTPS",
                          HM_TEXT(vhost->name));
            return true;
        }
    }
    return false;
}

/* Returns an object that maps the lower-case name of each service behind a protected site to
 * a description of the protection. */
static json_t *map_protected_services(const struct hm_instances_reply *all,
                                      const json_t *certificates)
{
    json_t *services = json_object();
    HM_EACH(all->instances, all->instances_count, instance) {
        HM_LOCAL(hm_buf, text);
        if (!describe_protection(instance, certificates, &text)) {
            continue;
        }
        json_auto_t *protection = hm_json_text(hm_buf_view(&text));
        json_object_set(services, hm_name_lower(&instance->service).text, protection);
    }
    return services;
}

static void set_protection(json_t *services, const struct hm_name *service, const char *protection,
                           struct hm_bytes site)
{
    if (protection && service->size) {
        HM_LOCAL(hm_buf, text);
        hm_buf_printf(&text, "%s for %.*s", protection, HM_TEXT(site));
        json_object_set_new(services, service->text, hm_json_text(hm_buf_view(&text)));
    }
}

static void add_declaration(json_t *services, const struct hm_site_declaration *site,
                            const json_t *certificates)
{
    const char *protection = NULL;
    if (!hm_site_allow_is_public(site->allow)) {
        protection = "the IP allowlist";
    } else if (hm_site_options_login(&site->options)) {
        protection = "the login";
    } else if (has_certificate(certificates, site->name)) {
        protection = "HTTPS";
    }
    set_protection(services, &site->service, protection, site->name);
    HM_EACH(site->routes, site->routes_count, route) {
        const char *own = hm_site_options_login(&route->options) ? "the login" : protection;
        set_protection(services, route->service.size ? &route->service : &site->service,
                       hm_site_route_has_allowlist(route) ? "the IP allowlist" : own, site->name);
    }
}

/* Extends the result of map_protected_services. */
static void add_declared_sites(struct hm_doctor *doctor, json_t *services,
                               const json_t *certificates)
{
    struct hm_site_reader reader = {.doctor = doctor};
    for (const struct hm_site_declaration *site; (site = hm_site_reader_next(&reader));) {
        add_declaration(services, site, certificates);
    }
}

/* ---- public ports ---- */

/* Returns true if the process holds a port for Docker or Podman. Their rules for published ports
 * take effect before the input rules of the host firewall. */
static bool is_container_engine(const struct hm_port_owner *owner)
{
    static const char *const programs[] = {"docker-proxy", "dockerd", "conmon"};
    return HM_FIND(programs, HM_COUNT(programs), program, strcmp(*program, owner->program) == 0);
}

/* Returns true if the socket accepts TCP connections at this IP address. */
static bool accepts_at(const struct hm_port_owner *owner, struct hm_addr addr)
{
    addr.port = owner->addr.port;
    return owner->tcp && hm_port_lookup_blocks(&owner->addr, &addr);
}

static void check_backend(struct hm_doctor *doctor, const struct hm_instance_view *instance,
                          const char *protection, const struct hm_link_addr *links,
                          size_t link_count)
{
    const uint16_t port =
        hm_tags_application_address(instance->tags, instance->tags_count, &instance->addr).port;
    struct hm_port_owner owners[HM_PORT_OWNERS_MAX];
    size_t count = hm_port_owners(port, owners, HM_PORT_OWNERS_MAX);
    HM_EACH(owners, count, owner) {
        const struct hm_link_addr *link =
            HM_FIND(links, link_count, one, accepts_at(owner, one->addr));
        if (!link) {
            continue;
        }
        if (!is_container_engine(owner)) {
            hm_doctor_note(
                doctor,
                "service %s listens on port %u of the public address %s. Unless a "
                "firewall blocks that port, clients can bypass %s. On an nginx machine, the "
                "application can listen on loopback instead: see `hivemind help localhost`",
                instance->service.text, port, HM_IP_TEXT(&link->addr), protection);
            return;
        }
        hm_doctor_problem(
            doctor,
            "a container of service %s publishes port %u on the public address %s, so clients can "
            "bypass %s. Published ports are not subject to the host firewall",
            instance->service.text, port, HM_IP_TEXT(&link->addr), protection);
        if (hm_networks_is_private(&instance->addr)) {
            hm_doctor_fix_composed(doctor,
                                   "# publish the port on the node's address only, and recreate "
                                   "the container: ports: [\"%s%s%s::CONTAINER_PORT\"]",
                                   instance->addr.family == 6 ? "[" : "",
                                   HM_IP_TEXT(&instance->addr),
                                   instance->addr.family == 6 ? "]" : "");
        } else {
            hm_doctor_fix(doctor, "hivemind help wireguard  # move the node to a private network");
        }
        return;
    }
}

/* Lists the published instances, on all hosts, of the services in `own`. */
static bool query_published(struct hm_doctor *doctor, const struct hm_instances_reply *own,
                            struct hm_message *reply)
{
    HM_AUTO_FREE struct hm_label *services = nullptr;
    size_t count = 0;
    HM_EACH(own->instances, own->instances_count, instance) {
        bool is_new =
            count == 0 || !hm_name_equal_nocase(&services[count - 1].name, &instance->service);
        if (is_new && count < HM_LISTED_SERVICES_MAX) {
            HM_APPEND(services, count) = (struct hm_label){instance->service};
        }
    }
    return hm_doctor_query(doctor,
                           &HM_MSG(instances_page_query, .services = services,
                                   .services_count = (uint32_t)count, .with_vhosts = true),
                           HM_MSG_instances_reply, reply);
}

void hm_check_exposed_backends(struct hm_doctor *doctor)
{
    struct hm_link_addr links[HM_ROUTE_LINK_ADDRS_MAX];
    size_t link_count = hm_route_link_addrs(links);
    const char *host = hm_doctor_status_field(doctor, "name");
    struct hm_message own, sites;
    size_t examined = 0;
    HM_FILTER(links, link_count, link, !hm_networks_is_private(&link->addr));
    if (link_count == 0 || !host || doctor->lacks_catalog ||
        !hm_doctor_query(doctor, &HM_MSG(instances_page_query, .host = hm_name_of(host)),
                         HM_MSG_instances_reply, &own) ||
        own.instances_reply.instances_count == 0 ||
        !query_published(doctor, &own.instances_reply, &sites)) {
        return;
    }
    json_auto_t *certificates =
        hm_doctor_query_role(doctor, HM_NGINX_ROLE, HM_NGINX_REQUEST_CERTIFICATES);
    json_auto_t *services = map_protected_services(&sites.instances_reply, certificates);
    add_declared_sites(doctor, services, certificates);
    HM_EACH(own.instances_reply.instances, own.instances_reply.instances_count, instance) {
        const char *protection = hm_json_text_at(services, hm_name_lower(&instance->service).text);
        bool is_directory = hm_tags_have_files(instance->tags, instance->tags_count);
        if (!*protection || is_directory || !hm_name_is(&instance->host, host) ||
            !hm_route_is_own(&instance->addr)) {
            continue;
        }
        if (examined++ == PORTS_MAX) {
            hm_doctor_skip(doctor, "only the first %u backends were checked", PORTS_MAX);
            return;
        }
        check_backend(doctor, instance, protection, links, link_count);
    }
}
