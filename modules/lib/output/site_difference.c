#include "modules/lib/output/site_difference.h"

#include "core/sites/site_advice.h"

static void describe_route(const struct hm_declared_route *route, struct hm_buf *out)
{
    hm_buf_append(out, route->prefix.data, route->prefix.size);
    if (route->service.size) {
        hm_buf_printf(out, " -> %s", route->service.text);
    }
    if (route->strip) {
        hm_buf_append_text(out, " (strip)");
    }
    if (!route->omits_allow) {
        hm_buf_printf(out, ", allow %.*s", HM_TEXT(hm_site_spell_allow(route->allow)));
    }
    if (route->redirect.size) {
        hm_buf_printf(out, ", redirect to %.*s", HM_TEXT(route->redirect));
    }
    hm_site_options_describe(&route->options, ", ", out);
}

static void add_rule(json_t *rules, const char *kind, struct hm_bytes value)
{
    HM_LOCAL(hm_buf, line);
    hm_buf_printf(&line, "%s %.*s", kind, HM_TEXT(value));
    json_object_set_new(rules, hm_buf_text(&line), json_true());
}

static void add_options(json_t *rules, const struct hm_site_options *options)
{
    HM_LOCAL(hm_buf, text);
    hm_site_options_describe(options, "\n", &text);
    struct hm_bytes rest = hm_buf_view(&text);
    for (struct hm_bytes line; hm_text_line(&rest, &line);) {
        if (line.size) {
            HM_LOCAL(hm_buf, rule);
            hm_buf_set(&rule, line);
            json_object_set_new(rules, hm_buf_text(&rule), json_true());
        }
    }
}

/* Returns a new object whose keys are the rules. `site` may be NULL. */
static json_t *collect_rules(const struct hm_site_declaration *site)
{
    json_t *rules = json_object();
    if (!site) {
        return rules;
    }
    if (!hm_site_only_redirects(site)) {
        if (site->service.size) {
            add_rule(rules, "service", hm_name_bytes(&site->service));
        }
        add_rule(rules, "allow", hm_site_spell_allow(site->allow));
    }
    add_options(rules, &site->options);
    HM_EACH(site->redirects, site->redirects_count, redirect) {
        add_rule(rules, "redirect from", redirect->name);
    }
    HM_EACH(site->routes, site->routes_count, route) {
        HM_LOCAL(hm_buf, text);
        describe_route(route, &text);
        add_rule(rules, "route", hm_buf_view(&text));
    }
    return rules;
}

static void list_extra_rules(json_t *rules, const json_t *other, char sign, json_t *lines)
{
    const char *rule;
    json_t *value;
    json_object_foreach(rules, rule, value) {
        if (!json_object_get(other, rule)) {
            json_array_append_new(lines, json_sprintf("%c %s", sign, rule));
        }
    }
}

/* ---- users ---- */

/* Returns the login that the route with this prefix states, or the site for "/". `site` may be
 * NULL. */
static struct hm_site_login find_stated_login(const struct hm_site_declaration *site,
                                              struct hm_bytes prefix)
{
    if (site && hm_text_is(prefix, "/")) {
        return site->options.login;
    }
    const struct hm_declared_route *route =
        site ? HM_FIND(site->routes, site->routes_count, one, hm_bytes_equal(one->prefix, prefix))
             : NULL;
    return route ? route->options.login : (struct hm_site_login){};
}

/* Lists the users that `other` lacks. With the sign '+', also lists the new passwords. */
static void list_extra_users(const struct hm_site_declaration *site,
                             const struct hm_site_declaration *other, char sign, json_t *lines)
{
    for (size_t i = 0; site && i <= site->routes_count; i++) {
        const struct hm_bytes prefix = i ? site->routes[i - 1].prefix : hm_bytes_of_text("/");
        struct hm_bytes rest =
            i ? site->routes[i - 1].options.login.users : site->options.login.users;
        for (struct hm_site_user user; hm_site_text_next_entry(&rest, &user.name, &user.digest);) {
            const struct hm_site_login login = find_stated_login(other, prefix);
            const struct hm_bytes digest = hm_site_login_find_digest(&login, user.name);
            if (digest.size == 0) {
                json_array_append_new(lines, json_sprintf("%c user %.*s of %.*s", sign,
                                                          HM_TEXT(user.name), HM_TEXT(prefix)));
            } else if (sign == '+' && !hm_bytes_equal(digest, user.digest)) {
                json_array_append_new(lines, json_sprintf("~ user %.*s of %.*s: new password",
                                                          HM_TEXT(user.name), HM_TEXT(prefix)));
            }
        }
    }
}

json_t *hm_site_list_differences(const struct hm_site_declaration *before,
                                 const struct hm_site_declaration *after)
{
    json_auto_t *old_rules = collect_rules(before);
    json_auto_t *new_rules = collect_rules(after);
    json_t *lines = json_array();
    list_extra_rules(old_rules, new_rules, '-', lines);
    list_extra_users(before, after, '-', lines);
    list_extra_rules(new_rules, old_rules, '+', lines);
    list_extra_users(after, before, '+', lines);
    return lines;
}
