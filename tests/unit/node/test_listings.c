/* Tests that listings are complete, and that their cost for a node is bounded. */
#include "core/node/queries/listing_queue.h"
#include "core/service/availability.h"
#include "core/service/instance_pager.h"
#include "tests/publish_config.h"
#include "tests/unit/secure_world.h"

#include <stdio.h>

#define HOST_SERVICES_MAX  1024u
#define HOST_ADDRESSES_MAX 32u

/* Publishes the services PREFIX`first` to PREFIX`first + count - 1`, each on `port_count` ports. */
struct offer {
    const char *prefix;
    uint32_t first;
    uint32_t count;
    uint32_t port_count;
    uint32_t address_count;
    const char *tag;   /* NULL: none */
    const char *vhost; /* of the first service; NULL: none */
    bool is_failing;   /* the last service fails its health check */
};

static void publish_offer(struct cluster *cluster, size_t number, struct offer offer)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_label tag = {hm_name_of(offer.tag ? offer.tag : "")};
    struct hm_host_config config = {.addresses_count = offer.address_count,
                                    .services_count = offer.count * offer.port_count};
    config.addresses = hm_arena_alloc(&arena, config.addresses_count, sizeof *config.addresses);
    config.services = hm_arena_alloc(&arena, config.services_count, sizeof *config.services);
    for (uint32_t i = 0; i < config.addresses_count; i++) {
        config.addresses[i].addr =
            (struct hm_addr){.family = 4, .ip = {10, 9, (uint8_t)number, (uint8_t)(i + 1)}};
    }
    for (uint32_t i = 0; i < config.services_count; i++) {
        char name[HM_NAME_MAX];
        snprintf(name, sizeof name, "%s%u", offer.prefix, offer.first + i % offer.count);
        config.services[i] = (struct hm_service){.name = hm_name_of(name),
                                                 .port = (uint16_t)(1000 + i / offer.count),
                                                 .weight = 1,
                                                 .tags = &tag,
                                                 .tags_count = offer.tag != NULL};
    }
    struct hm_domain vhost = {hm_bytes_of_text(offer.vhost ? offer.vhost : "")};
    if (offer.vhost) {
        config.services[0].vhosts = &vhost;
        config.services[0].vhosts_count = 1;
    }
    if (offer.is_failing) {
        config.services[config.services_count - 1].checked = true;
        config.services[config.services_count - 1].health = HM_HEALTH_FAILING;
    }
    hm_module_publish_config(cluster->nodes[number]->modules, &config);
    hm_node_tick(cluster->nodes[number], cluster->now);
    drain(cluster, number);
    run_for(cluster, 1500);
}

/* The result points into `arena`. */
static struct hm_message request_reply(struct cluster *cluster, size_t number,
                                       const struct hm_message *query, struct hm_arena *arena)
{
    struct hm_message reply;
    send_command(cluster, number, query);
    await_reply(cluster);
    struct hm_bytes bytes = hm_arena_copy(arena, hm_buf_view(&cluster->reply));
    assert_int_equal(hm_message_decode_first(bytes, arena, &reply), HM_OK);
    return reply;
}

/* A listing in progress. */
struct listing {
    struct hm_instances_page_query filter;
    struct hm_instance_pager pager;
    struct hm_buf lines; /* "\nSERVICE HOST ADDRESS" for each instance */
    size_t count;
};

static void listing_fini(struct listing *listing)
{
    hm_instance_pager_fini(&listing->pager);
    hm_buf_fini(&listing->lines);
}

static void add_lines(struct listing *listing, const struct hm_message *page)
{
    assert_int_equal(page->kind, HM_MSG_instances_reply);
    assert_int_equal(page->instances_reply.status, HM_OK);
    HM_EACH(page->instances_reply.instances, page->instances_reply.instances_count, instance) {
        hm_buf_printf(&listing->lines, "\n%s %s %s", hm_name_lower(&instance->service).text,
                      instance->host.text, HM_ADDR_TEXT(&instance->addr));
        listing->count++;
    }
}

static void read_page(struct cluster *cluster, size_t number, struct listing *listing)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message query = hm_instance_pager_next_query(&listing->pager, &listing->filter);
    struct hm_message reply = request_reply(cluster, number, &query, &arena);
    struct hm_message page = hm_instance_pager_accept(&listing->pager, &reply, &arena);
    add_lines(listing, &page);
}

static void read_pages(struct cluster *cluster, size_t number, struct listing *listing)
{
    while (!listing->pager.is_done) {
        read_page(cluster, number, listing);
    }
}

static size_t count_instances(struct cluster *cluster, struct hm_instances_page_query filter)
{
    HM_LOCAL(listing, listing);
    listing.filter = filter;
    read_pages(cluster, leader_of(cluster), &listing);
    return listing.count;
}

static size_t count_lines(struct listing *listing, const char *prefix)
{
    size_t count = 0;
    for (const char *at = hm_buf_text(&listing->lines); (at = strstr(at, prefix)); at++) {
        count++;
    }
    return count;
}

TEST(test_pages_of_any_size_add_up_to_the_listing)
{
    HM_LOCAL(listing, unpaged);
    struct cluster cluster;
    begin(&cluster);
    publish_offer(&cluster, HOST, (struct offer){"s", 0, 12, 2, 3, "blue"});
    publish_offer(&cluster, OTHER, (struct offer){"S", 8, 12, 1, 0, NULL, "a.example.org", true});
    read_page(&cluster, DNS, &unpaged);
    assert_int_equal(unpaged.count, 12 * 2 * 3 + 12);

    const size_t nodes[] = {leader_of(&cluster), DNS, HOST};
    for (uint32_t page_size = 1; page_size <= 6; page_size++) {
        HM_LOCAL(listing, paged);
        paged.filter.max_count = page_size;
        read_pages(&cluster, nodes[page_size % HM_COUNT(nodes)], &paged);
        assert_true(paged.pager.page_count >= 36 / (page_size + 1));
        assert_string_equal(hm_buf_text(&paged.lines), hm_buf_text(&unpaged.lines));
    }

    struct hm_label services[] = {
        {hm_name_of("s9")}, {hm_name_of("none")}, {hm_name_of("S1")}, {hm_name_of("S9")}};
    struct hm_instances_page_query filter = {.max_count = 1, .tag = hm_name_of("blue")};
    assert_int_equal(count_instances(&cluster, filter), 12 * 2 * 3);
    filter = (struct hm_instances_page_query){.max_count = 1, .host = cluster.configs[OTHER].name};
    assert_int_equal(count_instances(&cluster, filter), 12);
    filter.host = hm_name_of("unknown");
    assert_int_equal(count_instances(&cluster, filter), 0);
    filter = (struct hm_instances_page_query){
        .max_count = 1, .services = services, .services_count = HM_COUNT(services)};
    assert_int_equal(count_instances(&cluster, filter), 6 + 6 + 1);
    filter = (struct hm_instances_page_query){.with_vhosts = true};
    assert_int_equal(count_instances(&cluster, filter), 1);
    filter = (struct hm_instances_page_query){.not_passing = true};
    assert_int_equal(count_instances(&cluster, filter), 1);

    send_command(&cluster, DNS, &HM_MSG(instances_page_query, .cursor = hm_bytes_of_text("x")));
    expect_answer(&cluster, HM_BAD_ARGUMENT, "invalid cursor");
    finish(&cluster);
}

TEST(test_changes_between_pages_do_not_affect_other_instances)
{
    HM_LOCAL(listing, listing);
    struct cluster cluster;
    char line[2 * HM_NAME_MAX];
    begin(&cluster);
    publish_offer(&cluster, OTHER, (struct offer){"s", 10, 20, 1, 0, NULL});
    publish_offer(&cluster, HOST, (struct offer){"s", 0, 40, 1, 0, NULL});
    listing.filter.max_count = 3;
    /* Services and instances appear and disappear before, at and after the cursor, and each page
     * comes from another node. */
    for (uint32_t page = 0; !listing.pager.is_done; page++) {
        read_page(&cluster, page % 5, &listing);
        publish_offer(&cluster, HOST,
                      (struct offer){"s", page * 7 % 30, 5 + page % 2 * 20, 1, 0, NULL});
    }
    assert_true(listing.pager.page_count >= 7);
    for (unsigned service = 10; service < 30; service++) {
        snprintf(line, sizeof line, "\ns%u %.20s ", service, cluster.configs[OTHER].name.text);
        assert_int_equal(count_lines(&listing, line), 1);
        snprintf(line, sizeof line, "\ns%u %.20s ", service, cluster.configs[HOST].name.text);
        assert_true(count_lines(&listing, line) <= 1);
    }
    finish(&cluster);
}

TEST(test_a_listing_beyond_one_message_is_complete)
{
    HM_LOCAL(hm_arena, arena);
    struct cluster cluster;
    const struct offer largest = {"s", 0, HOST_SERVICES_MAX, 1, HOST_ADDRESSES_MAX, NULL};
    begin(&cluster);
    size_t third = start(&cluster, "third", &host_module, false);
    run_for(&cluster, 3000);
    publish_offer(&cluster, HOST, largest);
    publish_offer(&cluster, OTHER, largest);
    publish_offer(&cluster, third, (struct offer){"z", 0, 1, 1, 0, NULL});
    assert_int_equal(count_instances(&cluster, (struct hm_instances_page_query){0}),
                     2 * HOST_SERVICES_MAX * HOST_ADDRESSES_MAX + 1);
    struct hm_message own = request_reply(&cluster, HOST, &HM_MSG(own_instances_query), &arena);
    assert_int_equal(own.instances_reply.instances_count, HOST_SERVICES_MAX * HOST_ADDRESSES_MAX);
    finish(&cluster);
}

TEST(test_a_listing_without_an_end_fails)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_instance_pager, pager);
    const struct hm_message endless = HM_MSG(instances_page, .next = hm_bytes_of_text("x"));
    struct hm_message page = {0};
    for (unsigned i = 0; i < 100000 && !pager.is_done; i++) {
        page = hm_instance_pager_accept(&pager, &endless, &arena);
    }
    assert_int_equal(page.instances_reply.status, HM_TOO_LARGE);
}

static uint64_t sum_work(const struct cluster *cluster)
{
    return HM_SUM(cluster->nodes, cluster->count, node, hm_listing_queue_total_work(*node));
}

static uint64_t measure_work(struct cluster *cluster, const struct hm_message *query)
{
    HM_LOCAL(hm_arena, arena);
    uint64_t before = sum_work(cluster);
    if (query->kind == HM_MSG_instances_page_query) {
        (void)count_instances(cluster, query->instances_page_query);
    } else {
        (void)request_reply(cluster, OTHER, query, &arena);
    }
    return sum_work(cluster) - before;
}

TEST(test_the_work_of_a_listing_grows_only_with_its_result)
{
    struct cluster cluster;
    begin(&cluster);
    const struct hm_message all = HM_MSG(instances_page_query);
    const struct hm_message selections[] = {
        HM_MSG(own_instances_query),
        HM_MSG(instances_page_query, .services = &(struct hm_label){hm_name_of("web0")},
               .services_count = 1),
        HM_MSG(instances_page_query, .host = cluster.configs[OTHER].name)};
    uint64_t small_work[HM_COUNT(selections)];
    publish_offer(&cluster, OTHER, (struct offer){"web", 0, 3, 1, 0, NULL});
    publish_offer(&cluster, HOST, (struct offer){"s", 0, 250, 1, 0, NULL});
    uint64_t small_work_of_all = measure_work(&cluster, &all);
    for (size_t i = 0; i < HM_COUNT(selections); i++) {
        small_work[i] = measure_work(&cluster, &selections[i]);
        assert_true(small_work[i] > 0);
    }
    publish_offer(&cluster, HOST, (struct offer){"s", 0, 1000, 1, 0, NULL});
    assert_in_range(measure_work(&cluster, &all), small_work_of_all, 4 * small_work_of_all);
    for (size_t i = 0; i < HM_COUNT(selections); i++) {
        assert_int_equal(measure_work(&cluster, &selections[i]), small_work[i]);
    }
    finish(&cluster);
}

TEST(test_concurrent_listings_are_spread_over_turns)
{
    enum { QUERY_COUNT = 100 };
    HM_LOCAL(hm_buf, query);
    struct cluster cluster;
    begin(&cluster);
    publish_offer(&cluster, HOST, (struct offer){"s", 0, 1000, 1, 0, NULL});
    struct hm_node *node = cluster.nodes[leader_of(&cluster)];
    const uint64_t query_work = measure_work(&cluster, &HM_MSG(instances_page_query));
    const uint64_t end = hm_listing_queue_total_work(node) + QUERY_COUNT * query_work;
    assert_true(QUERY_COUNT * query_work > 5 * HM_LISTING_TURN_WORK);

    uint64_t before = hm_listing_queue_total_work(node);
    hm_message_encode(&query, &HM_MSG(instances_page_query));
    for (uint64_t connection = 1; connection <= QUERY_COUNT; connection++) {
        hm_node_control(node, cluster.now, connection, hm_buf_view(&query));
    }
    while (before < end) {
        drain(&cluster, leader_of(&cluster));
        assert_in_range(hm_listing_queue_total_work(node) - before, 1,
                        HM_LISTING_TURN_WORK + query_work);
        before = hm_listing_queue_total_work(node);
        assert_true(before == end || hm_node_deadline(node) <= cluster.now);
        hm_node_tick(node, cluster.now);
    }
    finish(&cluster);
}

TEST(test_a_partial_member_list_is_marked)
{
    HM_LOCAL(hm_arena, arena);
    struct cluster cluster = {.rings = 1};
    char name[HM_NAME_MAX];
    start_seven(&cluster);
    while (cluster.count < NODES_MAX - 1) {
        snprintf(name, sizeof name, "more-%zu", cluster.count);
        (void)start(&cluster, name, &host_module, false);
    }
    run_for(&cluster, 10000);
    struct hm_members_reply known =
        request_reply(&cluster, HOST, &HM_MSG(members_query), &arena).members_reply;
    assert_true(known.members_count < cluster.count);
    assert_non_null(memmem(known.reason.data, known.reason.size, "of the 15 members", 17));
    struct hm_members_reply all =
        request_reply(&cluster, HOST, &HM_MSG(members_query, .all = true), &arena).members_reply;
    assert_int_equal(all.members_count, cluster.count);
    assert_int_equal(all.reason.size, 0);
    finish(&cluster);
}

TEST(test_all_lost_services_are_counted)
{
    HM_LOCAL(hm_arena, arena);
    struct cluster cluster;
    begin(&cluster);
    publish_offer(&cluster, HOST, (struct offer){"service-", 0, 1000, 1, 0, NULL});
    cluster.dead[HOST] = true;
    run_for(&cluster, 60000);
    const struct hm_message down = HM_MSG(outages_query);
    assert_int_equal(request_reply(&cluster, DNS, &down, &arena).instances_reply.outages_count,
                     1000);

    struct hm_bytes note =
        request_reply(&cluster, DNS, &HM_MSG(instances_page_query), &arena).instances_page.reason;
    const char *text = (const char *)hm_arena_copy(&arena, note).data;
    size_t omitted_count = 0;
    assert_int_equal(sscanf(strrchr(text, '(') - 1, " (%zu more)", &omitted_count), 1);
    assert_int_equal(HM_SUM(text, note.size, character, *character == ',') + 1 + omitted_count,
                     1000);
    finish(&cluster);
}
