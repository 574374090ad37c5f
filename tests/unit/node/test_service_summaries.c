/* Tests that the summaries of services hide nothing that the listing of all instances shows. */
#include "core/node/catalog/outages.h"
#include "core/node/catalog/service_index.h"
#include "core/node/catalog/unwell_services.h"
#include "core/node/queries/summary_pages.h"
#include "core/service/site_settings.h"
#include "core/service/tags/files_tag.h"
#include "core/sites/service_pause.h"
#include "core/wire/node_conditions.h"
#include "modules/lib/problems/cluster_problems.h"
#include "tests/unit/state/sites/site_world.h"

static constexpr uint16_t HOST_COUNT = 12;
static constexpr uint16_t HOSTS_END = FIRST + HOST_COUNT; /* the key after that of the last host */
static constexpr uint64_t SEED_COUNT = 8;
static constexpr unsigned STEP_COUNT = 150;

static const char *const services[] = {"shop", "api", "db"};
static const char *const sites[] = {SHOP, WWW, PREVIEW};

#define PICK(random, array) ((array)[hm_random_below(random, HM_COUNT(array))])

/* The part of a node that lists instances. Its catalog follows the events of a state machine. */
struct fixture {
    struct world world;
    struct hm_node *node;
    uint64_t index; /* of the last event that the catalog has */
    struct hm_random random;
    size_t page_size;
    size_t omitted_count; /* of all summaries so far */
};

static struct hm_name name_host(uint16_t key)
{
    char name[sizeof "h65535"];
    snprintf(name, sizeof name, "h%u", key);
    return hm_name_of(name);
}

static void follow_events(struct fixture *fixture)
{
    struct world *world = &fixture->world;
    while (fixture->index < view_of(world)->index) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message body;
        const struct hm_event *event = hm_state_event(world->state, ++fixture->index);
        assert_int_equal(hm_message_decode_first(event->body, &arena, &body), HM_OK);
        struct hm_records_changed records = {};
        if (body.kind == HM_MSG_records_changed) {
            records = body.records_changed;
        } else if (body.kind == HM_MSG_record_changed) {
            records = (struct hm_records_changed){&body.record_changed.change, 1};
        }
        HM_EACH(records.changes, records.changes_count, change) {
            hm_catalog_record(fixture->node->catalog, &change->scope, change->key, 0);
        }
    }
    for (uint16_t key = FIRST; key < HOSTS_END; key++) {
        const struct hm_id host = id_of(world, key);
        hm_catalog_refresh(fixture->node->catalog, &host);
    }
}

static void start_fixture(struct fixture *fixture, uint64_t seed)
{
    struct world *world = &fixture->world;
    begin(world);
    for (uint16_t key = FIRST; key < HOSTS_END; key++) {
        assert_int_equal(admit(world, by_root, key, name_host(key).text, "host"), HM_OK);
    }
    fixture->node = hm_alloc(1, sizeof *fixture->node);
    fixture->node->view = view_of(world);
    fixture->node->config.addr = member_of(world, LEADER, "c1", "control").addr;
    fixture->node->catalog =
        hm_catalog_new(view_of(world), &fixture->node->config.addr, nullptr, nullptr);
    fixture->index = view_of(world)->index;
    fixture->page_size = seed % 2 ? 1000 : 5;
    hm_random_init(&fixture->random, seed);
}

static void fixture_fini(struct fixture *fixture)
{
    hm_catalog_free(fixture->node->catalog);
    hm_free(fixture->node);
    world_fini(&fixture->world);
}

/* ---- random changes ---- */

static void publish_config(struct world *world, uint16_t key, const struct hm_host_config *config)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes,
                      &(struct hm_message){.kind = HM_MSG_host_config, .host_config = *config});
    struct hm_message message =
        HM_MSG(request_host, {id_of(world, key), {1, 2 * world->now_ms}, hm_buf_view(&bytes)});
    struct hm_request_host *request = &message.request_host;
    request->claims_count = hm_host_config_claims(request->state.config, HM_STATE_CLAIMS_MAX,
                                                  &world->arena, &request->claims);
    (void)apply_as(world, key, &message); /* the host may have failed */
}

static struct hm_service make_instance(struct fixture *fixture, uint32_t fault_permille)
{
    static const char *const tags[] = {"", "", "v1", "v2", HM_INTERNAL_TAG, "v1 " HM_BACKUP_TAG};
    struct hm_random *random = &fixture->random;
    struct hm_service instance = {hm_name_of(PICK(random, services)), 80, 1, .checked = true,
                                  .health = HM_HEALTH_PASSING};
    instance.tags = split_roles(&fixture->world, PICK(random, tags), &instance.tags_count);
    if (hm_random_chance(random, 250)) {
        instance.vhosts = hm_arena_alloc(&fixture->world.arena, 1, sizeof *instance.vhosts);
        instance.vhosts[instance.vhosts_count++].name = hm_bytes_of_text(PICK(random, sites));
    }
    if (hm_random_chance(random, fault_permille)) {
        instance.health = (uint8_t)hm_random_below(random, HM_HEALTH_CLOSED + 1);
        instance.draining = hm_random_chance(random, 200);
    }
    return instance;
}

/* Gives up to `count` hosts the same instances. */
static void change_instances(struct fixture *fixture, uint16_t first, uint16_t count)
{
    struct hm_random *random = &fixture->random;
    const uint32_t fault_permille = hm_random_chance(random, 300) ? 800 : 0;
    struct hm_service instances[] = {make_instance(fixture, fault_permille),
                                     make_instance(fixture, fault_permille)};
    struct hm_address addresses[] = {{{.family = 4, .ip = {10, 9, 0, 1}}},
                                     {{.family = 4, .ip = {10, 9, 0, 2}}}};
    instances[1].port++;
    const struct hm_host_config config = {.services = instances,
                                          .services_count = (uint32_t)hm_random_below(random, 3),
                                          .addresses = addresses,
                                          .addresses_count = (uint32_t)hm_random_below(random, 3)};
    const uint16_t end = (uint16_t)hm_min(first + count, HOSTS_END);
    for (uint16_t key = first; key < end; key++) {
        publish_config(&fixture->world, key, &config);
    }
}

static void change_membership(struct fixture *fixture, uint16_t key)
{
    struct world *world = &fixture->world;
    const struct hm_id id = id_of(world, key);
    if (hm_members_find(&view_of(world)->members, &id)) {
        fail_host(world, key);
        return;
    }
    struct hm_member member = member_of(world, key, name_host(key).text, "host");
    assert_int_equal(apply_as(world, key, &HM_MSG(request_join, member)).status, HM_OK);
}

static void change_declaration(struct fixture *fixture)
{
    static const char *const networks[] = {"any", "private"};
    struct hm_random *random = &fixture->random;
    const char *name = PICK(random, sites);
    if (hm_random_chance(random, 400)) {
        (void)delete_site(&fixture->world, name, HM_SITE_DELETE);
        return;
    }
    const char *service = PICK(random, services);
    struct hm_site_change change =
        declaration_of(&fixture->world, name, service, PICK(random, networks));
    struct hm_declared_route route = {.prefix = hm_bytes_of_text("/api"),
                                      .service = hm_name_of(PICK(random, services)),
                                      .omits_allow = true};
    change.site.routes = &route;
    change.site.routes_count = (uint32_t)hm_random_below(random, 2);
    (void)change_sites(&fixture->world, &change, 1, true);
}

/* Sets or deletes the record of a service. */
static void change_record(struct fixture *fixture, const char *scope, const char *value)
{
    struct hm_change change = {hm_name_of(scope),
                               hm_bytes_of_text(PICK(&fixture->random, services))};
    if (hm_random_chance(&fixture->random, 300)) {
        change.present = true;
        change.value = hm_bytes_of_text(value);
    }
    assert_int_equal(
        apply(&fixture->world, &HM_MSG(request_write, .changes = &change, .changes_count = 1)),
        HM_OK);
}

static void change_randomly(struct fixture *fixture)
{
    static const char *const splits[] = {"v1=100\n", "v1=50\nv2=50\n", "v1=0\nv2=100\n"};
    struct hm_random *random = &fixture->random;
    const uint16_t key = (uint16_t)(FIRST + hm_random_below(random, HOST_COUNT));
    const struct hm_id id = id_of(&fixture->world, key);
    fixture->world.now_ms += hm_random_below(random, 20'000); /* the brake engages only at times */
    switch (hm_random_below(random, 10)) {
    case 0:
        change_membership(fixture, key);
        break;
    case 1:
        hm_catalog_suspect(fixture->node->catalog, &id, hm_random_chance(random, 300) ? 1000 : 0);
        break;
    case 2:
        hm_catalog_mark(fixture->node->catalog, &id, hm_random_chance(random, 300) ? 1000 : 0);
        break;
    case 3:
    case 4:
        change_declaration(fixture);
        break;
    case 5:
        change_record(fixture, HM_SCOPE_SPLITS, PICK(random, splits));
        break;
    case 6:
        change_record(fixture, HM_SCOPE_PAUSES, "5000 - ");
        break;
    case 7:
        change_instances(fixture, FIRST, HOST_COUNT);
        break;
    default:
        change_instances(fixture, key, (uint16_t)hm_random_between(random, 1, 3));
        break;
    }
    follow_events(fixture);
}

/* ---- surveys ---- */

static struct hm_instance_page_limits limit_page(const struct fixture *fixture)
{
    return (struct hm_instance_page_limits){fixture->page_size, SIZE_MAX, SIZE_MAX};
}

static void record_summaries(struct fixture *fixture, struct hm_cluster_survey *survey,
                             const struct hm_service_summaries_query *query)
{
    HM_LOCAL(hm_instance_page, page);
    HM_LOCAL(hm_buf, next);
    struct hm_instance_position from;
    const struct hm_instance_page_limits limits = limit_page(fixture);
    assert_true(hm_instance_position_decode(query->cursor, &from));
    struct hm_message reply = HM_MSG(service_summaries);
    struct hm_service_summaries *summaries = &reply.service_summaries;
    *summaries = hm_summary_page_build(fixture->node, query, &from, &limits, &page);
    if (page.has_more) {
        hm_instance_position_encode(&page.next, &next);
        summaries->next = hm_buf_view(&next);
    }
    fixture->omitted_count +=
        HM_SUM(summaries->groups, summaries->groups_count, group, group->others);
    hm_cluster_survey_record_reply(survey, &reply);
}

static void record_all_instances(const struct fixture *fixture, struct hm_cluster_survey *survey)
{
    HM_LOCAL(hm_instance_page, page);
    const struct hm_instance_page_limits limits = {SIZE_MAX, SIZE_MAX, SIZE_MAX};
    hm_instance_page_build(fixture->node, &(struct hm_instance_selection){}, &limits, &page);
    const struct hm_instances_page listed = {.instances = page.items,
                                             .instances_count = (uint32_t)page.count};
    struct hm_message reply = HM_MSG(instances_reply);
    reply.instances_reply = hm_instance_pager_expand(&listed, &page.arena);
    hm_cluster_survey_record_reply(survey, &reply);
}

static void record_outages(const struct fixture *fixture, struct hm_cluster_survey *survey)
{
    HM_LOCAL(hm_outages, outages);
    hm_outages_collect(fixture->node->catalog, &outages);
    hm_cluster_survey_record_reply(survey, &HM_MSG(instances_reply, .outages = outages.items,
                                                   .outages_count = (uint32_t)outages.count));
}

/* Adds what the control plane would report. Every host counts as departed, and a route to "db"
 * counts as broken, so the summaries must tell which of them have instances. */
static void add_control_results(struct fixture *fixture, struct hm_cluster_survey *survey)
{
    struct hm_departure *departures =
        hm_arena_alloc(&survey->arena, HOST_COUNT, sizeof *departures);
    for (uint16_t i = 0; i < HOST_COUNT; i++) {
        departures[i].name = name_host(FIRST + i);
    }
    survey->departures =
        (struct hm_departure_listing){.departures = departures, .departures_count = HOST_COUNT};
    hm_service_survey_add_broken_routes(
        &survey->services, hm_bytes_of_text(SHOP " shop (unavailable) route=/db=db\n"));
    survey->pauses = json_object();
    HM_EACH(services, HM_COUNT(services), service) {
        if (record_of(&fixture->world, HM_SCOPE_PAUSES, *service)) {
            json_object_set_new(survey->pauses, *service, json_object());
        }
    }
}

static void run_survey(struct fixture *fixture, const char *level, struct hm_cluster_survey *survey)
{
    static const struct hm_control_sides no_modules;
    HM_LOCAL(hm_buf, conditions);
    hm_node_conditions_print(HM_NODE_IS_MEMBER, &conditions);
    struct hm_pair fields[] = {
        {hm_bytes_of_text(HM_NODE_CONDITIONS_FIELD), hm_buf_view(&conditions)},
        {hm_bytes_of_text(HM_FEATURE_STATUS_FIELD), hm_bytes_of_text(level)}};
    *survey = (struct hm_cluster_survey){
        .modules = &no_modules, .is_control_unreachable = true, .is_for_alerts = true};
    add_control_results(fixture, survey);
    for (struct hm_message query; hm_cluster_survey_next_query(survey, &query);) {
        if (query.kind == HM_MSG_status_query) {
            hm_cluster_survey_record_reply(survey, &HM_MSG(status_reply, .details = fields,
                                                           .details_count = HM_COUNT(fields)));
        } else if (query.kind == HM_MSG_service_summaries_query) {
            record_summaries(fixture, survey, &query.service_summaries_query);
        } else if (query.kind == HM_MSG_instances_page_query) {
            record_all_instances(fixture, survey);
        } else if (query.kind == HM_MSG_outages_query) {
            record_outages(fixture, survey);
        } else {
            hm_cluster_survey_record_reply(survey, &HM_MSG(members_reply));
        }
    }
}

/* The caller frees the text. */
static char *print_problems(struct hm_cluster_survey *survey)
{
    json_auto_t *problems = hm_cluster_problems_list(survey, 1);
    return json_dumps(problems, JSON_COMPACT);
}

/* Returns the number of services that the summaries have skipped. */
static size_t compare_surveys(struct fixture *fixture)
{
    HM_LOCAL(hm_cluster_survey, full);
    HM_LOCAL(hm_cluster_survey, summarized);
    run_survey(fixture, "13", &full);
    run_survey(fixture, "14", &summarized);
    assert_true(full.services.pager.page_count == 0 && summarized.services.pager.page_count > 0);
    assert_int_equal(summarized.services.service_total, full.services.service_total);
    char *expected = print_problems(&full);
    char *actual = print_problems(&summarized);
    assert_string_equal(actual, expected);
    free(expected);
    free(actual);
    HM_EACH(summarized.services.services, summarized.services.service_count, summary) {
        const struct hm_service_summary *whole =
            HM_FIND(full.services.services, full.services.service_count, other,
                    hm_name_equal(&other->name, &summary->name));
        assert_non_null(whole);
        assert_int_equal(summary->count, whole->count);
        assert_memory_equal(&summary->instances, &whole->instances, sizeof whole->instances);
    }
    return full.services.service_count - summarized.services.service_count;
}

/* Both surveys get their outages from the unwell services, so the other services are evaluated
 * here, without any cache. */
static void expect_no_hidden_outage(const struct fixture *fixture)
{
    const struct hm_catalog *catalog = fixture->node->catalog;
    const struct hm_service_index *offers = hm_catalog_offers(catalog);
    size_t cursor = 0;
    const struct hm_indexed_service *unwell = hm_unwell_services_next(catalog, &cursor);
    HM_EACH(offers->items, offers->count, offer) {
        if (offer == unwell) {
            unwell = hm_unwell_services_next(catalog, &cursor);
            continue;
        }
        HM_LOCAL(hm_service_availability, service);
        HM_LOCAL(hm_lost_sites, lost);
        struct hm_split split;
        (void)hm_service_split(fixture->node->view, &offer->name, &split);
        hm_indexed_service_evaluate(offer, fixture->node->view, &split, nullptr, &service);
        assert_int_equal(hm_instance_set_evaluate(&service.all).cause, HM_CAUSE_NONE);
        assert_false(hm_instance_set_is_unresponsive(&service.all));
        assert_int_equal(hm_lost_sites_find(&lost, fixture->node->view, &offer->name).count, 0);
        HM_EACH(service.sites, service.site_count, site) {
            assert_int_equal(hm_service_availability_of(&service, site->vhost).cause,
                             HM_CAUSE_NONE);
        }
    }
}

TEST(summaries_show_the_problems_of_the_full_survey_after_random_changes)
{
    size_t skipped_count = 0;
    size_t omitted_count = 0;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++) {
        HM_LOCAL(fixture, fixture);
        start_fixture(&fixture, seed);
        for (unsigned step = 0; step < STEP_COUNT; step++) {
            change_randomly(&fixture);
            expect_no_hidden_outage(&fixture);
            skipped_count += compare_surveys(&fixture);
        }
        omitted_count += fixture.omitted_count;
    }
    assert_true(skipped_count > STEP_COUNT && omitted_count > STEP_COUNT);
}

TEST(a_changed_wildcard_of_another_service_makes_a_service_unwell)
{
    HM_LOCAL(fixture, fixture);
    start_fixture(&fixture, 1);
    assert_int_equal(write_record(&fixture.world, HM_SCOPE_VHOSTS_ALLOW, "a", "*." SHOP), HM_OK);
    declare(&fixture.world, "*." SHOP, "shop", "private");
    (void)announce(&fixture.world, FIRST, "api", WWW, HM_INTERNAL_TAG);
    follow_events(&fixture);
    assert_null(hm_unwell_services_next(fixture.node->catalog, &(size_t){}));
    declare(&fixture.world, "*." SHOP, "shop", "any");
    follow_events(&fixture);
    assert_non_null(hm_unwell_services_next(fixture.node->catalog, &(size_t){}));
}

TEST(a_healthy_service_reports_its_lost_site)
{
    HM_LOCAL(fixture, fixture);
    HM_LOCAL(hm_outages, outages);
    start_fixture(&fixture, 1);
    assert_true(announce(&fixture.world, FIRST, "shop", PREVIEW, ""));
    assert_true(announce(&fixture.world, SECOND, "shop", WWW, ""));
    fail_host(&fixture.world, FIRST);
    follow_events(&fixture);
    hm_outages_collect(fixture.node->catalog, &outages);
    assert_int_equal(outages.count, 1);
    assert_true(hm_text_is(outages.items->vhost, PREVIEW));
}

/* Returns the number of instances in the response. */
static size_t count_examples(const struct fixture *fixture, struct hm_service_summaries_query query)
{
    HM_LOCAL(hm_instance_page, page);
    const struct hm_instance_page_limits limits = limit_page(fixture);
    return hm_summary_page_build(fixture->node, &query, &(struct hm_instance_position){}, &limits,
                                 &page)
        .groups_count;
}

TEST(the_query_selects_the_services_and_the_details)
{
    HM_LOCAL(fixture, fixture);
    start_fixture(&fixture, 1);
    struct hm_service instances[] = {
        {hm_name_of("shop"), 80, 1},
        {hm_name_of("api"), 81, 1, .checked = true, .health = HM_HEALTH_FAILING}};
    for (uint16_t key = FIRST; key < HOSTS_END; key++) {
        publish_config(&fixture.world, key,
                       &(struct hm_host_config){.services = instances, .services_count = 2});
    }
    follow_events(&fixture);
    struct hm_label shop = {hm_name_of("SHOP")};
    struct hm_label host = {name_host(FIRST + 5)};
    const struct {
        struct hm_service_summaries_query query;
        size_t count;
    } cases[] = {
        {{.scope = HM_SUMMARY_SCOPE_NAMED}, 0},
        {{.scope = HM_SUMMARY_SCOPE_UNWELL}, HM_FAULTY_NAMED_MAX},
        {{.scope = HM_SUMMARY_SCOPE_ALL}, HM_FAULTY_NAMED_MAX + 1},
        {{.scope = HM_SUMMARY_SCOPE_ALL, .detail = HM_SUMMARY_DETAIL_UNUSUAL}, HOST_COUNT + 1},
        {{.scope = HM_SUMMARY_SCOPE_ALL, .detail = HM_SUMMARY_DETAIL_ALL}, 2 * HOST_COUNT},
        {{.services = &shop, .services_count = 1}, 1},
        {{.detailed_services = &shop, .detailed_services_count = 1}, HOST_COUNT},
        {{.detailed_hosts = &host, .detailed_hosts_count = 1}, HM_FAULTY_NAMED_MAX + 1 + 2},
    };
    HM_EACH(cases, HM_COUNT(cases), one) {
        assert_int_equal(count_examples(&fixture, one->query), one->count);
    }
}

TEST(every_remark_has_an_example_for_the_web_ui)
{
    static const char *const tags[] = {"v1", "v2", "v3", "v4"};
    HM_LOCAL(fixture, fixture);
    start_fixture(&fixture, 1);
    for (uint16_t key = FIRST; key < HOSTS_END; key++) {
        struct hm_service instance = {hm_name_of("shop"), 80, 1};
        const char *tag = key == HOSTS_END - 1 ? HM_FILES_TAG : tags[key % HM_COUNT(tags)];
        instance.tags = split_roles(&fixture.world, tag, &instance.tags_count);
        publish_config(&fixture.world, key,
                       &(struct hm_host_config){.services = &instance, .services_count = 1});
    }
    follow_events(&fixture);
    struct hm_service_summaries_query query = {.scope = HM_SUMMARY_SCOPE_ALL};
    assert_int_equal(count_examples(&fixture, query), 1);
    query.detail = HM_SUMMARY_DETAIL_UNUSUAL;
    assert_int_equal(count_examples(&fixture, query), 2);
}
