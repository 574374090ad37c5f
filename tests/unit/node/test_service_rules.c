/* Tests that receivers enforce the rules for a host's services. */
#include "tests/publish_config.h"
#include "tests/unit/secure_world.h"

#include <stdio.h>
#include <time.h>

static void publish_config(struct cluster *cluster, struct hm_host_config config)
{
    hm_module_publish_config(cluster->nodes[HOST]->modules, &config);
    hm_node_tick(cluster->nodes[HOST], cluster->now);
    drain(cluster, HOST);
    run_for(cluster, 1500);
}

/* Returns service "app" on `count` ports, each with the most virtual hosts and routes. */
static struct hm_host_config build_large_config(struct hm_arena *arena, uint16_t count)
{
    char text[HM_NAME_MAX];
    struct hm_label *routes = hm_arena_alloc(arena, HM_TAGS_MAX, sizeof *routes);
    struct hm_service *services = hm_arena_alloc(arena, count, sizeof *services);
    for (unsigned i = 0; i < HM_TAGS_MAX; i++) {
        snprintf(text, sizeof text, "route=/p%u=app", i);
        routes[i].name = hm_name_of(text);
    }
    for (uint16_t port = 1; port <= count; port++) {
        struct hm_domain *vhosts = hm_arena_alloc(arena, HM_VHOSTS_MAX, sizeof *vhosts);
        for (unsigned i = 0; i < HM_VHOSTS_MAX; i++) {
            snprintf(text, sizeof text, "v%u-%u.example", port, i);
            vhosts[i].name = hm_arena_copy(arena, hm_bytes_of_text(text));
        }
        services[port - 1] = (struct hm_service){.name = hm_name_of("app"),
                                                 .port = port,
                                                 .weight = 1,
                                                 .tags = routes,
                                                 .tags_count = HM_TAGS_MAX,
                                                 .vhosts = vhosts,
                                                 .vhosts_count = HM_VHOSTS_MAX};
    }
    return (struct hm_host_config){.services = services, .services_count = count};
}

static void expect_instances(const struct cluster *cluster, size_t count)
{
    assert_int_equal(instances(cluster, leader_of(cluster), "app"), count);
    assert_int_equal(instances(cluster, DNS, "app"), count);
}

TEST(test_receivers_enforce_the_limits)
{
    HM_LOCAL(hm_arena, arena);
    struct cluster cluster;
    begin(&cluster);
    publish_config(&cluster, build_large_config(&arena, 65));
    expect_instances(&cluster, 0);

    struct hm_host_config many_tags = build_large_config(&arena, 512);
    HM_EACH(many_tags.services, many_tags.services_count, service) {
        service->vhosts_count = 1;
    }
    publish_config(&cluster, many_tags);
    expect_instances(&cluster, 0);

    publish_config(&cluster, build_large_config(&arena, 64));
    expect_instances(&cluster, 64);
    finish(&cluster);
}

TEST(test_receivers_enforce_the_syntax)
{
    static const struct {
        const char *name;
        uint16_t port;
        const char *tag;
        const char *vhost;
    } invalid[] = {
        {"a.b", 80, "v1", "shop.example"},
        {"shop", 0, "v1", "shop.example"},
        {"shop", 80, "sticky=a;b", "shop.example"},
        {"shop", 80, "own-address=nowhere", "shop.example"},
        {"shop", 80, "v1", "shop example"},
    };
    struct cluster cluster;
    begin(&cluster);
    HM_EACH(invalid, HM_COUNT(invalid), row) {
        struct hm_label tag = {hm_name_of(row->tag)};
        struct hm_domain vhost = {hm_bytes_of_text(row->vhost)};
        struct hm_service services[] = {{.name = hm_name_of("app"), .port = 80, .weight = 1},
                                        {.name = hm_name_of(row->name),
                                         .port = row->port,
                                         .weight = 1,
                                         .tags = &tag,
                                         .tags_count = 1,
                                         .vhosts = &vhost,
                                         .vhosts_count = 1}};
        publish_config(&cluster,
                       (struct hm_host_config){.services = services, .services_count = 2});
        expect_instances(&cluster, 0);
    }
    finish(&cluster);
}
