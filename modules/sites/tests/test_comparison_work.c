/* Tests that the limit of work refuses no change of one site, and no edit of a shared allowlist. */
#include "modules/sites/tests/site_comparison_world.h"

static void assert_complete(const char *sites, const char *deleted)
{
    assert_null(strstr(change(sites, deleted), "incomplete"));
}

/* Appends a list of `count` networks. 250 networks nearly reach the limit of an allowlist. */
static void append_networks(struct hm_buf *out, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        hm_buf_printf(out, "%s13.%u.8.0/24", i ? "," : "[", i);
    }
    hm_buf_append_text(out, "]");
}

static void share_allowlist(unsigned network_count)
{
    HM_LOCAL(hm_buf, list);
    HM_LOCAL(hm_buf, sites);
    append_networks(&list, network_count);
    for (unsigned i = 0; i < 250; i++) {
        hm_buf_printf(&sites, SITE("s%u", "shop", "%s", ""), i, hm_buf_text(&list));
    }
    assert_complete(hm_buf_text(&sites), nullptr);
}

TEST(an_edit_of_a_shared_allowlist_is_compared_completely, set_up, tear_down)
{
    add_instance("shop", "", "");
    share_allowlist(200);
    share_allowlist(199);
    assert_message("s0.example");
}

/* The routes of a site that has as many routes as possible. */
enum shape {
    SHAPE_GATEWAY, /* each route strips its prefix, and has its own service */
    SHAPE_NESTED,  /* half of the routes are aliases of one service, and half nest allowlists */
    SHAPE_LOGINS,  /* likewise, but the other half has different logins */
};

/* Each list differs from the others, and leaves most of the site's list. */
static void append_route_allow(struct hm_buf *out, unsigned number, unsigned version)
{
    hm_buf_printf(out, "allow: [13.0.0.0/9, 13.128.0.0/10, 13.%u.8.%u]", 192 + number, version);
}

static void append_route(struct hm_buf *out, enum shape shape, unsigned number, unsigned version)
{
    hm_buf_append_text(out, "{prefix: ");
    if (shape == SHAPE_GATEWAY) {
        hm_buf_printf(out, "/v%u, service: api%u, strip: true, ", number, number);
        append_route_allow(out, number, version);
    } else if (number % 2) {
        hm_buf_printf(out, "/v%u, service: api, strip: true", number + 100 * version);
    } else if (shape == SHAPE_LOGINS) {
        hm_buf_printf(out, "/p%u, service: api, login: {service: sso, path: /c%u-%u}", number,
                      number, version);
    } else {
        for (unsigned depth = 0; depth <= number / 2; depth++) {
            hm_buf_append_text(out, "/p");
        }
        hm_buf_append_text(out, ", ");
        append_route_allow(out, number, version);
    }
    hm_buf_append_text(out, "}, ");
}

/* Each version changes all lists and logins, and moves the aliases. */
static void declare_largest_site(const char *name, enum shape shape, unsigned version,
                                 const char *former_name)
{
    HM_LOCAL(hm_buf, site);
    hm_buf_printf(&site, "{name: %s, service: api, allow: ", name);
    append_networks(&site, 250 - version);
    hm_buf_printf(&site, ", redirects: [%s", former_name ? former_name : "www.example");
    for (unsigned i = 1; i < HM_SITE_REDIRECTS_MAX; i++) {
        hm_buf_printf(&site, ", www%u.example", i);
    }
    hm_buf_append_text(&site, "], routes: [");
    for (unsigned i = 0; i < HM_SITE_ROUTES_MAX; i++) {
        append_route(&site, shape, i, version);
    }
    hm_buf_append_text(&site, "]}");
    assert_complete(hm_buf_text(&site), former_name);
}

static void change_largest_site(enum shape shape)
{
    add_instance("api", "", "");
    add_instance("sso", "", "");
    declare_largest_site("api.example", shape, 0, nullptr);
    declare_largest_site("api.example", shape, 1, nullptr);
    declare_largest_site("new.example", shape, 1, "api.example");
    assert_complete("", "new.example");
}

TEST(the_largest_gateway_is_compared_completely, set_up, tear_down)
{
    change_largest_site(SHAPE_GATEWAY);
}

TEST(the_deepest_allowlists_are_compared_completely, set_up, tear_down)
{
    change_largest_site(SHAPE_NESTED);
}

TEST(the_most_logins_are_compared_completely, set_up, tear_down)
{
    change_largest_site(SHAPE_LOGINS);
}
