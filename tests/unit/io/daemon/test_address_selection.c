/* Tests how a node chooses its own address. */
#include "core/io/daemon/address_selection.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define LIST_MAX 4

/* A test case. An empty string means "not set". A peer is "ADDRESS SOURCE", optionally followed
 * by "own" or "answered". A link is "ADDRESS/BITS", optionally followed by "spare" or "vip". */
struct row {
    const char *what;
    const char *advertise;
    bool is_advertised_assigned;
    uint8_t family;
    bool joins;
    bool on_loopback;
    const char *peers[LIST_MAX];
    const char *route4;
    const char *route6;
    const char *last;
    bool is_last_assigned;
    bool free;
    const char *links[LIST_MAX];
    enum hm_address_source kind;
    const char *want;
};

static const struct row rows[] = {
    {.what = "a machine of its own, with a router",
     .route4 = "10.0.0.5",
     .route6 = "2001:db8::5",
     .links = {"10.0.0.5/24", "2001:db8::5/64"},
     .kind = HM_ADDRESS_SOURCE_ROUTE4,
     .want = "10.0.0.5"},
    {.what = "only IPv6",
     .route6 = "2001:db8::5",
     .kind = HM_ADDRESS_SOURCE_ROUTE6,
     .want = "2001:db8::5"},
    {.what = "a first start before DHCP answers, alone",
     .kind = HM_ADDRESS_SOURCE_LOOPBACK,
     .want = "127.0.0.1"},
    {.what = "the same with others to join", .joins = true, .kind = HM_ADDRESS_SOURCE_NONE},
    {.what = "a later start before DHCP answers",
     .last = "10.0.0.5",
     .kind = HM_ADDRESS_SOURCE_NONE},
    {.what = "the same with the bridge of containers",
     .last = "10.0.0.5",
     .links = {"172.17.0.1/16 spare"},
     .kind = HM_ADDRESS_SOURCE_NONE},
    {.what = "the same where IPv6 is faster",
     .last = "10.0.0.5",
     .route6 = "2001:db8::5",
     .kind = HM_ADDRESS_SOURCE_NONE},
    {.what = "IPv6 was faster at the first start, and nobody has joined yet",
     .last = "2001:db8::5",
     .is_last_assigned = true,
     .free = true,
     .route4 = "10.0.0.5",
     .route6 = "2001:db8::5",
     .kind = HM_ADDRESS_SOURCE_ROUTE4,
     .want = "10.0.0.5"},
    {.what = "a net without a router for IPv4, and nobody has joined yet",
     .last = "10.0.0.5",
     .is_last_assigned = true,
     .free = true,
     .route6 = "2001:db8::5",
     .links = {"10.0.0.5/24", "2001:db8::5/64"},
     .kind = HM_ADDRESS_SOURCE_LAST,
     .want = "10.0.0.5"},
    {.what = "it was on loopback by mistake",
     .last = "127.0.0.1",
     .is_last_assigned = true,
     .route4 = "10.0.0.5",
     .kind = HM_ADDRESS_SOURCE_ROUTE4,
     .want = "10.0.0.5"},
    {.what = "DHCP gave another address",
     .last = "10.0.0.5",
     .route4 = "10.0.0.9",
     .kind = HM_ADDRESS_SOURCE_ROUTE4,
     .want = "10.0.0.9"},
    {.what = "a net without a router",
     .links = {"172.17.0.1/16 spare", "10.0.0.5/24"},
     .kind = HM_ADDRESS_SOURCE_OTHER,
     .want = "10.0.0.5"},
    {.what = "again, after a restart",
     .last = "10.0.0.5",
     .is_last_assigned = true,
     .links = {"192.168.7.1/24", "10.0.0.5/24"},
     .kind = HM_ADDRESS_SOURCE_LAST,
     .want = "10.0.0.5"},
    {.what = "again, with another address of that net",
     .last = "10.0.0.5",
     .links = {"192.168.7.1/24", "10.0.0.9/24"},
     .kind = HM_ADDRESS_SOURCE_LAST,
     .want = "10.0.0.9"},
    {.what = "nothing but a bridge",
     .links = {"172.17.0.1/16 spare"},
     .kind = HM_ADDRESS_SOURCE_SPARE,
     .want = "172.17.0.1"},
    {.what = "nothing but a bridge, and no way to those that it is to join",
     .joins = true,
     .peers = {"10.0.0.1 -"},
     .links = {"172.17.0.1/16 spare"},
     .kind = HM_ADDRESS_SOURCE_NONE},
    {.what = "two interfaces: the one towards the others counts",
     .joins = true,
     .peers = {"10.0.0.1 10.0.0.5"},
     .route4 = "192.168.7.5",
     .kind = HM_ADDRESS_SOURCE_PEERS,
     .want = "10.0.0.5"},
    {.what = "it is named under join itself",
     .joins = true,
     .peers = {"10.0.0.5 10.0.0.5 own"},
     .route4 = "192.168.7.5",
     .kind = HM_ADDRESS_SOURCE_NAMED,
     .want = "10.0.0.5"},
    {.what = "a floating address is here for now",
     .joins = true,
     .peers = {"10.0.0.53 10.0.0.53 own"},
     .route4 = "10.0.0.5",
     .last = "10.0.0.5",
     .is_last_assigned = true,
     .kind = HM_ADDRESS_SOURCE_ROUTE4,
     .want = "10.0.0.5"},
    {.what = "a VIP is here, and the machine's own address is not yet",
     .joins = true,
     .peers = {"10.0.0.1 10.0.0.100", "10.0.0.100 10.0.0.100 own"},
     .route4 = "10.0.0.100",
     .links = {"10.0.0.100/32 vip"},
     .kind = HM_ADDRESS_SOURCE_NONE},
    {.what = "a first start with a VIP",
     .links = {"10.0.0.100/32 vip", "10.0.0.5/24"},
     .kind = HM_ADDRESS_SOURCE_OTHER,
     .want = "10.0.0.5"},
    {.what = "a name with addresses of both families",
     .joins = true,
     .peers = {"2001:db8::1 2001:db8::5", "10.0.0.1 10.0.0.5"},
     .kind = HM_ADDRESS_SOURCE_PEERS,
     .want = "10.0.0.5"},
    {.what = "the same, and one of them answers",
     .joins = true,
     .peers = {"2001:db8::1 2001:db8::5 answered", "10.0.0.1 10.0.0.5"},
     .kind = HM_ADDRESS_SOURCE_ANSWERED,
     .want = "2001:db8::5"},
    {.what = "the same for a socket of IPv4",
     .family = 4,
     .joins = true,
     .peers = {"2001:db8::1 2001:db8::5 answered", "10.0.0.1 10.0.0.5"},
     .kind = HM_ADDRESS_SOURCE_PEERS,
     .want = "10.0.0.5"},
    {.what = "a link-local address leads no further",
     .joins = true,
     .peers = {"10.0.0.1 169.254.3.4", "2001:db8::1 fe80::1"},
     .kind = HM_ADDRESS_SOURCE_NONE},
    {.what = "a cluster on loopback",
     .joins = true,
     .on_loopback = true,
     .peers = {"127.0.0.1 127.0.0.1 own"},
     .route4 = "10.0.0.5",
     .kind = HM_ADDRESS_SOURCE_PEERS,
     .want = "127.0.0.1"},
    {.what = "advertise",
     .advertise = "10.0.0.7",
     .is_advertised_assigned = true,
     .route4 = "10.0.0.5",
     .kind = HM_ADDRESS_SOURCE_CONFIGURED,
     .want = "10.0.0.7"},
    {.what = "advertise, before the machine has it",
     .advertise = "10.0.0.7",
     .route4 = "10.0.0.5",
     .kind = HM_ADDRESS_SOURCE_NONE},
};

static struct hm_addr addr_of(const char *text)
{
    struct hm_addr addr = {0};
    if (text && *text && strcmp(text, "-") != 0) {
        assert_true(hm_addr_parse(text, 0, &addr));
    }
    return addr;
}

/* Checks that the choice is stable, both in the running node and after a restart. Otherwise, the
 * node would move forever. */
static void check_stays(const struct row *row, struct hm_address_inputs *details,
                        const struct hm_selected_address *own)
{
    bool makeshift = own->kind <= HM_ADDRESS_SOURCE_SPARE;
    details->last = makeshift ? (struct hm_addr){0} : own->addr;
    details->is_last_assigned = !makeshift;
    for (int free = 0; free <= 1; free++) {
        details->may_change_family = free;
        struct hm_selected_address again = hm_address_selection_choose(details);
        if (!hm_addr_same_ip(&again.addr, &own->addr) ||
            hm_address_selection_must_move(own, true, false, &again)) {
            char text[HM_ADDR_TEXT_BYTES];
            fail_msg("%s: goes on to %s", row->what, hm_addr_format_ip(&again.addr, text));
        }
    }
}

static void check_row(const struct row *row)
{
    struct hm_join_route peers[LIST_MAX];
    struct hm_link_addr links[LIST_MAX];
    struct hm_address_inputs details = {
        .advertise = addr_of(row->advertise),
        .is_advertised_assigned = row->is_advertised_assigned,
        .family = row->family,
        .joins = row->joins,
        .on_loopback = row->on_loopback,
        .peers = peers,
        .route4 = addr_of(row->route4),
        .route6 = addr_of(row->route6),
        .last = addr_of(row->last),
        .is_last_assigned = row->is_last_assigned,
        .may_change_family = row->free,
        .links = links,
    };
    for (size_t i = 0; i < LIST_MAX && row->peers[i]; i++) {
        char addr[64];
        char source[64];
        char how[16] = "";
        assert_true(sscanf(row->peers[i], "%63s %63s %15s", addr, source, how) >= 2);
        peers[details.peer_count++] = (struct hm_join_route){
            addr_of(addr), addr_of(source), strcmp(how, "own") == 0, strcmp(how, "answered") == 0};
    }
    for (size_t i = 0; i < LIST_MAX && row->links[i]; i++) {
        char addr[64];
        unsigned bits;
        char how[16] = "";
        assert_true(sscanf(row->links[i], "%63[^/]/%u %15s", addr, &bits, how) >= 2);
        links[details.link_count++] = (struct hm_link_addr){.addr = addr_of(addr),
                                                            .prefix_bits = (uint8_t)bits,
                                                            .spare = strcmp(how, "spare") == 0,
                                                            .is_floating = strcmp(how, "vip") == 0};
    }
    struct hm_selected_address got = hm_address_selection_choose(&details);
    struct hm_addr want = addr_of(row->want);
    struct hm_buf why = {0};
    if (got.kind != row->kind || !hm_addr_equal(&got.addr, &want)) {
        char text[HM_ADDR_TEXT_BYTES];
        fail_msg("%s: kind %d, %s", row->what, (int)got.kind, hm_addr_format_ip(&got.addr, text));
    }
    hm_address_selection_explain(&details, &why);
    assert_true(why.size > 0);
    hm_buf_fini(&why);
    if (got.kind != HM_ADDRESS_SOURCE_NONE) {
        check_stays(row, &details, &got);
    }
}

TEST(test_the_best_address_is_selected)
{
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        check_row(&rows[i]);
    }
}

TEST(test_the_address_changes_only_if_lost_or_a_fallback)
{
    const struct hm_selected_address none = {0};
    const struct hm_selected_address loopback = {HM_ADDRESS_SOURCE_LOOPBACK, addr_of("127.0.0.1")};
    const struct hm_selected_address bridge = {HM_ADDRESS_SOURCE_SPARE, addr_of("172.17.0.1")};
    const struct hm_selected_address last = {HM_ADDRESS_SOURCE_LAST, addr_of("10.0.0.5")};
    const struct hm_selected_address route = {HM_ADDRESS_SOURCE_ROUTE4, addr_of("192.168.7.5")};
    const struct hm_selected_address peers = {HM_ADDRESS_SOURCE_PEERS, addr_of("10.0.0.5")};
    /* A fallback address is replaced as soon as a better address exists, even if nodes have
     * joined through it. */
    assert_true(hm_address_selection_must_move(&loopback, true, true, &last));
    assert_true(hm_address_selection_must_move(&bridge, true, true, &route));
    /* An address that still exists is kept, because peers know it. An address that has
     * disappeared is replaced. */
    assert_false(hm_address_selection_must_move(&last, true, true, &route));
    assert_true(hm_address_selection_must_move(&last, true, false, &route));
    assert_false(hm_address_selection_must_move(&peers, true, false, &route));
    assert_true(hm_address_selection_must_move(&peers, false, true, &route));
    assert_false(hm_address_selection_must_move(&peers, false, true, &none));
    assert_false(hm_address_selection_must_move(&last, true, false, &peers)); /* the same one */
    /* A node that has not joined follows the route to its peers. */
    const struct hm_selected_address tunnel = {HM_ADDRESS_SOURCE_PEERS, addr_of("10.8.0.5")};
    assert_true(hm_address_selection_must_move(&peers, true, false, &tunnel));
    assert_false(hm_address_selection_must_move(&peers, true, true, &tunnel));
}
