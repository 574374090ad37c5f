#include "modules/roles/http/routes/stopping_hosts.h"

#include "core/plugin_host/output/json.h"
#include "core/wire/member_states.h"
#include "modules/roles/http/routes/severity.h"

#include <hivemind/json.h>

static constexpr size_t NAMED_MAX = 3;

/* ---- sets of hosts ---- */

json_t *hm_stopping_hosts_list(const struct hm_members_reply *members)
{
    json_t *hosts = json_object();
    HM_EACH(members->members, members->members_count, view) {
        if (hm_member_states_have(view->state, HM_MEMBER_IS_STOPPING)) {
            hm_host_set_add(hosts, &view->member.name);
        }
    }
    return hosts;
}

bool hm_host_set_has(const json_t *hosts, const struct hm_name *host)
{
    return json_object_size(hosts) > 0 && json_object_get(hosts, hm_name_lower(host).text);
}

void hm_host_set_add(json_t *hosts, const struct hm_name *host)
{
    json_object_set_new(hosts, hm_name_lower(host).text, hm_json_name(host));
}

void hm_stopping_hosts_describe(json_t *hosts, struct hm_buf *out)
{
    const size_t count = json_object_size(hosts);
    if (count > NAMED_MAX) {
        hm_buf_printf(out, "%zu nodes are stopping", count);
        return;
    }
    size_t position = 0;
    const char *key;
    json_t *name;
    json_object_foreach(hosts, key, name) {
        if (position++ > 0) {
            hm_buf_append_text(out, position == count ? " and " : ", ");
        }
        hm_buf_append_text(out, json_string_value(name));
    }
    hm_buf_append_text(out, count == 1 ? " is stopping" : " are stopping");
}

/* ---- what depends on them ---- */

void hm_stopping_report_init(struct hm_stopping_report *report,
                             const struct hm_members_reply *members)
{
    *report = (struct hm_stopping_report){.hosts = hm_stopping_hosts_list(members),
                                          .services = json_object(),
                                          .sites = json_object(),
                                          .instance_counts = json_object()};
}

static void add_provider(const struct hm_stopping_report *report, json_t *providers,
                         const char *key, const struct hm_name *host)
{
    json_t *hosts = json_object_get(providers, key);
    if (json_is_null(hosts)) {
        return;
    }
    if (!hm_host_set_has(report->hosts, host)) {
        json_object_set_new_nocheck(providers, key, json_null());
        return;
    }
    if (!hosts) {
        hosts = json_object();
        json_object_set_new_nocheck(providers, key, hosts);
    }
    hm_host_set_add(hosts, host);
}

void hm_stopping_report_add_page(struct hm_stopping_report *report,
                                 const struct hm_instances_reply *page)
{
    if (json_object_size(report->hosts) == 0) {
        return;
    }
    HM_LOCAL(hm_buf, key);
    HM_EACH(page->instances, page->instances_count, instance) {
        if (!hm_instance_view_works(instance)) {
            continue;
        }
        const struct hm_name service = hm_name_lower(&instance->service);
        add_provider(report, report->services, service.text, &instance->host);
        if (hm_severity_of_instance(instance) == HM_SEVERITY_OK &&
            hm_host_set_has(report->hosts, &instance->host)) {
            const json_t *count = json_object_get(report->instance_counts, service.text);
            json_object_set_new_nocheck(report->instance_counts, service.text,
                                        json_integer(json_integer_value(count) + 1));
        }
        HM_EACH(instance->sites, instance->sites_count, site) {
            hm_buf_clear(&key);
            hm_buf_printf(&key, "%s %.*s", service.text, HM_TEXT(site->vhost));
            add_provider(report, report->sites, hm_buf_text(&key), &instance->host);
        }
    }
}

static void add_role_providers(const struct hm_stopping_report *report, json_t *providers,
                               const char *role, const struct hm_members_reply *members)
{
    HM_EACH(members->members, members->members_count, view) {
        if (HM_FIND(view->member.roles, view->member.roles_count, one,
                    hm_name_is(&one->name, role))) {
            add_provider(report, providers, role, &view->member.name);
        }
    }
}

static void add_last_providers(json_t *providers, json_t *needed)
{
    const char *key;
    json_t *hosts;
    json_object_foreach(providers, key, hosts) {
        if (json_is_object(hosts)) {
            json_object_update(needed, hosts);
        }
    }
}

json_t *hm_stopping_report_list_needed(const struct hm_stopping_report *report,
                                       const struct hm_cluster_survey *survey)
{
    json_auto_t *roles = json_object();
    HM_EACH(survey->modules->items, survey->modules->count, module) {
        const struct hm_control_hooks *hooks = module->hooks;
        if (hooks->role && hooks->problems && hooks->problems->outage) {
            add_role_providers(report, roles, hooks->role, &survey->members);
        }
    }
    json_t *needed = json_object();
    add_last_providers(roles, needed);
    add_last_providers(report->services, needed);
    add_last_providers(report->sites, needed);
    return needed;
}

void hm_stopping_report_fini(struct hm_stopping_report *report)
{
    json_decref(report->hosts);
    json_decref(report->services);
    json_decref(report->sites);
    json_decref(report->instance_counts);
}
