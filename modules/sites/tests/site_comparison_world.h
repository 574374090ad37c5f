/* A cluster in which the tests of the site comparison change sites, and record the effects. */
#pragma once

#include "modules/sites/declared/effect_text.h"
#include "modules/sites/site_file/site_file.h"
#include "tests/unit/state/sites/site_world.h"

#define INSTANCES_MAX 8

#define SITE(name, service, allow, more) \
    "{name: '" name ".example', service: " service ", allow: " allow ", " more "}, "
#define ADMIN_ROUTE     "{prefix: /admin, allow: private}"
#define SHOP_WITH(more) SITE("shop", "shop", "any", more)
#define GUARDED_SHOP    SHOP_WITH("routes: [" ADMIN_ROUTE "]")
#define LOGIN           "login: {service: sso, path: /check}"
#define GUARDED         "routes: [" ADMIN_ROUTE "]"

struct cluster {
    struct world world;
    struct hm_service instances[INSTANCES_MAX];
    size_t instance_count;
    struct hm_buf findings; /* of the last change: "KIND NAME/PATH", separated by commas */
    struct hm_buf messages; /* of the last change, including the differences */
};

static struct cluster cluster;

static inline int set_up(void **)
{
    cluster = (struct cluster){0};
    begin_with_hosts(&cluster.world);
    return 0;
}

static inline int tear_down(void **)
{
    hm_buf_fini(&cluster.findings);
    hm_buf_fini(&cluster.messages);
    world_fini(&cluster.world);
    return 0;
}

/* `vhosts` has at most two names, separated by a space. The hosts claim one name each. */
static inline struct hm_service *add_instance(const char *service, const char *vhosts,
                                              const char *tags)
{
    struct world *world = &cluster.world;
    struct hm_service *instance = &cluster.instances[cluster.instance_count++];
    *instance = (struct hm_service){.name = hm_name_of(service), .health = HM_HEALTH_PASSING};
    instance->tags = split_roles(world, tags, &instance->tags_count);
    instance->vhosts = hm_arena_alloc(&world->arena, 2, sizeof *instance->vhosts);
    for (struct hm_bytes rest = hm_bytes_of_text(vhosts), word;
         (word = hm_text_word(&rest)).size;) {
        struct hm_bytes name = hm_arena_copy(&world->arena, word);
        (void)announce(world, (uint16_t)(FIRST + instance->vhosts_count), service,
                       (const char *)name.data, tags);
        instance->vhosts[instance->vhosts_count++].name = name;
    }
    return instance;
}

static inline void add_checked_instance(const char *service, enum hm_health health)
{
    struct hm_service *instance = add_instance(service, "", "");
    instance->checked = true;
    instance->health = (uint8_t)health;
}

static inline void visit_instances(const void *, const struct hm_name *service,
                                   hm_instance_visitor *visitor, void *context)
{
    HM_EACH(cluster.instances, cluster.instance_count, instance) {
        if (hm_name_equal(&instance->name, service)) {
            visitor(context, instance);
        }
    }
}

static inline void record_effects(const struct hm_site_effects *effects)
{
    json_auto_t *list = hm_site_effects_to_json(effects);
    json_t *effect;
    size_t i;
    hm_buf_clear(&cluster.findings);
    hm_buf_clear(&cluster.messages);
    json_array_foreach(list, i, effect) {
        const char *kind, *site, *path, *message;
        assert_int_equal(json_unpack(effect, "{s:s, s:s, s:s, s:s}", "kind", &kind, "site", &site,
                                     "path", &path, "message", &message),
                         0);
        hm_buf_printf(&cluster.messages, "%s\n", message);
        if (strcmp(kind, "changed") != 0) {
            hm_buf_printf(&cluster.findings, "%s%s %.*s%s", cluster.findings.size ? ", " : "", kind,
                          (int)(*site ? strlen(site) - strlen(".example") : 0), site, path);
        }
    }
}

/* Compares and commits a change that declares `sites`, and deletes the site `deleted` unless that
 * name is NULL. Returns the findings. */
static inline const char *change(const char *sites, const char *deleted)
{
    struct world *world = &cluster.world;
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_site_file, file);
    HM_LOCAL(hm_conf_errors, errors);
    HM_LOCAL(hm_site_preview, preview);
    HM_LOCAL(hm_site_effects, effects);
    hm_buf_printf(&text, "sites: [%s]", sites);
    assert_true(hm_site_file_parse(&file, "sites.yaml", hm_buf_view(&text), &errors));
    HM_AUTO_FREE struct hm_site_change *changes = hm_alloc(file.count + 1, sizeof *changes);
    uint32_t count = 0;
    HM_EACH(file.sites, file.count, site) {
        changes[count] = declaration_of(world, (const char *)site->name.data, "", "");
        changes[count++].site = *site;
    }
    if (deleted) {
        changes[count] = declaration_of(world, deleted, "", "");
        changes[count++].action = HM_SITE_DELETE;
    }
    assert_true(hm_site_preview_make(&preview, world->state,
                                     &(struct hm_request_sites){changes, count, true}));
    hm_sites_compare(&view_of(world)->records, &preview,
                     &(struct hm_instance_source){visit_instances}, &effects);
    record_effects(&effects);
    assert_int_equal(change_sites(world, changes, count, true), 0);
    return hm_buf_text(&cluster.findings);
}

#define ASSERT_CHANGE(sites, findings) assert_string_equal(change(sites, NULL), findings)

static inline void assert_message(const char *part)
{
    if (!strstr(hm_buf_text(&cluster.messages), part)) {
        fail_msg("no message contains \"%s\":\n%s", part, hm_buf_text(&cluster.messages));
    }
}

static inline size_t count_in_messages(const char *part)
{
    size_t count = 0;
    for (const char *at = hm_buf_text(&cluster.messages); (at = strstr(at, part)); at++) {
        count++;
    }
    return count;
}

static inline void allow_wildcard(void)
{
    assert_int_equal(write_record(&cluster.world, HM_SCOPE_VHOSTS_ALLOW, "a", "example"), HM_OK);
    assert_int_equal(write_record(&cluster.world, HM_SCOPE_VHOSTS_ALLOW, "b", "*.dev.example"),
                     HM_OK);
}
