/* fleet: runs scenarios on a simulated fleet, and prints one line of JSON for each.
 * tests/bench/fleet.py compares the figures with the goals. */
#include "tests/sim/fleet.h"
#include "tests/splice_oracle.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HOSTS_MAX    100000u
#define SERVERS_MAX  1000u
#define SLOWDOWN_MAX 1000u

static const char usage[] =
    "fleet [OPTION..] [SCENARIO..]\n"
    "  --hosts N        a multiple of 20 (1000)\n"
    "  --dns N          DNS servers (10)\n"
    "  --nginx N        nginx nodes (10)\n"
    "  --unauthorized N further hosts, whose token has expired (0)\n"
    "  --unreachable N  further hosts, whose firewall is closed (0)\n"
    "  --control-dns    the control nodes are DNS servers too\n"
    "  --rate N         changes per second (200)\n"
    "  --slowdown N     simulate CPUs that are N times slower (1)\n"
    "  --grace MS       the grace period of unresponsive members (8000)\n"
    "  --seed N         (1)\n"
    "  --deterministic  charge fixed costs instead of measuring CPU time, and check splices\n"
    "  --export DIR     write the keys and the started control nodes' data to DIR\n"
    "  --verbose        print the servers' logs, long turns and faults to the standard error\n"
    "The exit code is 1 if an oracle has found a fault, and 2 or more after any other error.\n"
    "The scenarios run in this order on one cluster; the first always runs, and the default is "
    "all:\n";

/* Round figures from the machine of the performance page. */
static const struct crowd_costs fixed_costs = {.turn_ns = 10000,
                                               .datagram_ns = 5000,
                                               .message_ns = 8000,
                                               .kib_ns = 1000,
                                               .handshake_ns = 250000,
                                               .agreement_ns = 150000,
                                               .signature_ns = 60000};

static _Noreturn void exit_with_usage(void)
{
    fputs(usage, stderr);
    for (const struct fleet_scenario *scenario = fleet_scenarios; scenario->name; scenario++) {
        fprintf(stderr, "  %-9s %s\n", scenario->name, scenario->description);
    }
    exit(2);
}

static uint32_t parse_number(uint32_t min, uint32_t max)
{
    char *end;
    unsigned long number = strtoul(optarg, &end, 10);
    if (end == optarg || *end || number < min || number > max) {
        fprintf(stderr, "fleet: invalid number \"%s\": use %u to %u\n", optarg, min, max);
        exit(2);
    }
    return (uint32_t)number;
}

static struct fleet_options parse_options(int argc, char **argv, const char **export)
{
    static const struct option known[] = {{"hosts", required_argument, NULL, 'h'},
                                          {"dns", required_argument, NULL, 'd'},
                                          {"nginx", required_argument, NULL, 'n'},
                                          {"unauthorized", required_argument, NULL, 'a'},
                                          {"unreachable", required_argument, NULL, 'u'},
                                          {"control-dns", no_argument, NULL, 'c'},
                                          {"rate", required_argument, NULL, 'r'},
                                          {"seed", required_argument, NULL, 's'},
                                          {"deterministic", no_argument, NULL, 'D'},
                                          {"export", required_argument, NULL, 'e'},
                                          {"verbose", no_argument, NULL, 'v'},
                                          {"slowdown", required_argument, NULL, 'S'},
                                          {"grace", required_argument, NULL, 'G'},
                                          {0}};
    struct fleet_options options = {.seed = 1,
                                    .hosts = 1000,
                                    .dns_servers = 10,
                                    .nginx_nodes = 10,
                                    .changes_per_s = 200,
                                    .slowdown = 1,
                                    .grace_ms = HM_UNRESPONSIVE_GRACE_MS};
    for (int letter; (letter = getopt_long(argc, argv, "", known, NULL)) != -1;) {
        switch (letter) {
        case 'h':
            options.hosts = parse_number(FLEET_SMALL_INSTANCES, HOSTS_MAX);
            break;
        case 'd':
            options.dns_servers = parse_number(0, SERVERS_MAX);
            break;
        case 'n':
            options.nginx_nodes = parse_number(0, SERVERS_MAX);
            break;
        case 'a':
            options.unauthorized_hosts = parse_number(0, HOSTS_MAX);
            break;
        case 'u':
            options.unreachable_hosts = parse_number(0, HOSTS_MAX);
            break;
        case 'c':
            options.control_has_dns = true;
            break;
        case 'r':
            options.changes_per_s = parse_number(1, HOSTS_MAX);
            break;
        case 's':
            options.seed = parse_number(0, UINT32_MAX);
            break;
        case 'G':
            options.grace_ms = parse_number(0, 600000);
            break;
        case 'S':
            options.slowdown = parse_number(1, SLOWDOWN_MAX);
            break;
        case 'D':
            options.is_deterministic = true;
            break;
        case 'e':
            *export = optarg;
            break;
        case 'v':
            options.is_verbose = true;
            break;
        default:
            exit_with_usage();
        }
    }
    if (options.hosts % FLEET_SMALL_INSTANCES) {
        exit_with_usage();
    }
    return options;
}

/* Returns a bit for each scenario to run. */
static uint32_t parse_scenarios(char **names)
{
    uint32_t chosen = *names ? 1 : UINT32_MAX;
    for (; *names; names++) {
        size_t i = 0;
        while (fleet_scenarios[i].name && strcmp(fleet_scenarios[i].name, *names) != 0) {
            i++;
        }
        if (!fleet_scenarios[i].name) {
            exit_with_usage();
        }
        chosen |= 1u << i;
    }
    return chosen;
}

static void print_costs(const struct crowd_costs *costs)
{
    printf("{\"scenario\": \"calibration\", \"turn_us\": %g, \"datagram_us\": %g, "
           "\"message_us\": %g, \"kib_us\": %g, \"handshake_us\": %g, \"agreement_us\": %g, "
           "\"signature_us\": %g}\n",
           (double)costs->turn_ns / 1e3, (double)costs->datagram_ns / 1e3,
           (double)costs->message_ns / 1e3, (double)costs->kib_ns / 1e3,
           (double)costs->handshake_ns / 1e3, (double)costs->agreement_ns / 1e3,
           (double)costs->signature_ns / 1e3);
}

int main(int argc, char **argv)
{
    const char *export = NULL;
    struct fleet_options options = parse_options(argc, argv, &export);
    uint32_t chosen = parse_scenarios(argv + optind);
    struct crowd_costs costs = options.is_deterministic ? fixed_costs : fleet_calibrate();
    struct sim_world *world = &fleet.crowd.world;
    int code = 0;
    if (options.is_deterministic) {
        splice_oracle.instances_min = FLEET_SMALL_INSTANCES + 1; /* at least `web` */
    }
    print_costs(&costs);
    fleet_init(&options, &costs);
    for (size_t i = 0; fleet_scenarios[i].name && !world->failed; i++) {
        if (chosen >> i & 1 && !fleet_run_scenario(&fleet_scenarios[i])) {
            code = 1;
        }
        if (i == 0 && export && !fleet_export(export)) {
            sim_fail(world, "the export is incomplete");
        }
    }
    if (world->failed) {
        fprintf(stderr, "fleet: the simulation has failed: %s\n", world->why);
        code = 3;
    }
    fleet_fini();
    return code;
}
