/* Measures the CPU time that changes of hosts cost a leader with the dns role, in one process and
 * without a network (tests/unit/dns/large_cluster.h). The times include the work of the map writer,
 * which a daemon does in a separate thread. Only the rows that name nginx include routes.
 *
 *   catalog_cost [hosts=10000] [services=17] [web=1] [tags=0] [unique_tags=0] [addresses=0]
 *                [vhosts=0] [nginx=0] [changes=20] [splice_from=256] [zone=OPTIONS]
 *
 * OPTIONS are YAML settings of the zone, such as "compat: consul". Services with fewer instances
 * than `splice_from` are rebuilt at each change. */
#include "core/base/memory.h"
#include "core/base/random.h"
#include "core/io/os/text_file.h"
#include "core/node/catalog/catalog.h"
#include "core/node/modules.h"
#include "tests/splice_oracle.h"
#include "tests/unit/dns/large_cluster_routes.h"

#include <hivemind/sites.h>
#include <hivemind/system.h>

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RACK_HOSTS           40u
#define HOSTS_PER_REQUEST    100u  /* for returns */
#define FAILURES_PER_REQUEST 1024u /* the most that the leader proposes */

struct bench {
    struct large_cluster cluster;
    struct hm_random random;
    uint32_t hosts;
    uint64_t start_us;
};

static const char *find_argument(char **arguments, const char *name, const char *fallback)
{
    size_t size = strlen(name);
    for (; *arguments; arguments++) {
        if (strncmp(*arguments, name, size) == 0 && (*arguments)[size] == '=') {
            return *arguments + size + 1;
        }
    }
    return fallback;
}

static uint32_t read_number(char **arguments, const char *name, const char *fallback)
{
    return (uint32_t)strtoul(find_argument(arguments, name, fallback), NULL, 10);
}

/* Prints the CPU time for each of `count` operations since the previous report. */
static void report_step(struct bench *bench, const char *label, uint32_t count)
{
    printf("%-34s %10.3f ms   longest turn %7.1f ms\n", label,
           (double)(hm_thread_cpu_us() - bench->start_us) / 1000 / count,
           (double)bench->cluster.longest_turn_us / 1000);
    fflush(stdout);
    bench->cluster.longest_turn_us = 0;
    bench->start_us = hm_thread_cpu_us();
}

static void report_memory(void)
{
    HM_LOCAL(hm_buf, status);
    const char *line = hm_text_read("/proc/self/status", &status)
                           ? strstr(hm_buf_text(&status), "RssAnon:")
                           : NULL;
    printf("%-34s %10lu MiB\n", "private memory",
           line ? strtoul(line + strlen("RssAnon:"), NULL, 10) / 1024 : 0);
}

/* Fails the check of an instance at a position from `first` to `end` - 1, and lets it pass again.
 */
static void measure_changes(struct bench *bench, const char *label, uint32_t first, uint32_t end,
                            uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t host = (uint32_t)hm_random_below(&bench->random, bench->hosts);
        large_cluster_publish(&bench->cluster, host,
                              first + (uint32_t)hm_random_below(&bench->random, end - first));
        large_cluster_settle(&bench->cluster);
        large_cluster_publish(&bench->cluster, host, UINT32_MAX);
        large_cluster_settle(&bench->cluster);
    }
    report_step(bench, label, 2 * count);
}

/* Suspects a host, and refutes the suspicion. These changes involve no log entry. */
static void measure_splices(struct bench *bench, uint32_t count)
{
    struct large_cluster *cluster = &bench->cluster;
    struct large_cluster_routes *routes = large_cluster_routes_new();
    uint64_t dns_us = 0;
    uint64_t nginx_us = 0;
    struct hm_id id;
    large_cluster_routes_publish(routes, cluster);
    for (uint32_t i = 0; i < 2 * count; i++) {
        if (i % 2 == 0) {
            id = large_cluster_id((uint32_t)hm_random_below(&bench->random, bench->hosts));
        }
        urcu_qsbr_barrier(); /* as between real changes, the replaced records are freed */
        const uint64_t start_us = hm_thread_cpu_us();
        hm_catalog_suspect(cluster->node->catalog, &id, i % 2 ? 0 : HM_NEVER);
        large_cluster_settle(cluster);
        const uint64_t between_us = hm_thread_cpu_us();
        large_cluster_routes_publish(routes, cluster);
        dns_us += between_us - start_us;
        nginx_us += hm_thread_cpu_us() - between_us;
    }
    printf("%-34s %10.3f ms\n", "a host is suspected, on DNS", (double)dns_us / 2000 / count);
    printf("%-34s %10.3f ms\n", "a host is suspected, on nginx", (double)nginx_us / 2000 / count);
    large_cluster_routes_free(routes);
    cluster->longest_turn_us = 0;
    bench->start_us = hm_thread_cpu_us();
}

static void measure_failure(struct bench *bench, uint32_t count)
{
    struct large_cluster *cluster = &bench->cluster;
    HM_AUTO_FREE uint32_t *hosts = hm_alloc(bench->hosts, sizeof *hosts);
    for (uint32_t i = 0; i < bench->hosts; i++) {
        uint32_t other = (uint32_t)hm_random_below(&bench->random, i + 1);
        hosts[i] = hosts[other];
        hosts[other] = i;
    }
    printf("%u hosts:\n", count);
    for (uint32_t i = 0; i < count; i += FAILURES_PER_REQUEST) {
        large_cluster_fail(cluster, hosts + i, hm_min(count - i, FAILURES_PER_REQUEST));
        large_cluster_turn(cluster);
    }
    large_cluster_settle(cluster);
    report_step(bench, "  fail", 1);
    struct hm_braked braked;
    while (hm_view_next_braked(hm_node_view(cluster->node), &(struct hm_id){{0}}, &braked)) {
        large_cluster_release(cluster);
        large_cluster_turn(cluster);
    }
    large_cluster_settle(cluster);
    report_step(bench, "  the removal brake releases them", 1);
    for (uint32_t i = 0; i < count; i++) {
        large_cluster_join(cluster, hosts[i], NULL);
        large_cluster_publish(cluster, hosts[i], UINT32_MAX);
        if ((i + 1) % HOSTS_PER_REQUEST == 0) {
            large_cluster_turn(cluster);
        }
    }
    large_cluster_settle(cluster);
    report_step(bench, "  return", 1);
}

static void add_nginx_nodes(struct bench *bench, uint32_t count)
{
    struct hm_service nginx = {.name = hm_name_of(HM_SITES_SERVICE), .port = 80, .weight = 100};
    for (uint32_t i = 0; i < count; i++) {
        large_cluster_join(&bench->cluster, bench->hosts + i, "nginx");
        large_cluster_commit_config(
            &bench->cluster, bench->hosts + i,
            &(struct hm_host_config){.services = &nginx, .services_count = 1});
    }
}

static void measure_start(struct bench *bench)
{
    struct large_cluster *cluster = &bench->cluster;
    struct hm_catalog *catalog = hm_catalog_new(hm_node_view(cluster->node), NULL, NULL, NULL);
    report_step(bench, "load the catalog, in one turn", 1);
    hm_catalog_free(catalog);
    bench->start_us = hm_thread_cpu_us();
    hm_modules_catalog_changed(cluster->node, &(struct hm_change_note){.kind = HM_CHANGE_ALL});
    cluster->longest_turn_us = hm_thread_cpu_us() - bench->start_us;
    large_cluster_settle(cluster);
    report_step(bench, "build all answers", 1);
}

int main(int, char **arguments)
{
    HM_LOCAL(hm_buf, zones);
    struct bench bench = {.hosts = read_number(arguments, "hosts", "10000")};
    struct large_cluster_shape *shape = &bench.cluster.shape;
    *shape =
        (struct large_cluster_shape){.services = read_number(arguments, "services", "17"),
                                     .web = read_number(arguments, "web", "1"),
                                     .common_tags = read_number(arguments, "tags", "0"),
                                     .has_unique_tags = read_number(arguments, "unique_tags", "0"),
                                     .has_addresses = read_number(arguments, "addresses", "0"),
                                     .vhosts = read_number(arguments, "vhosts", "0")};
    uint32_t changes = read_number(arguments, "changes", "20");
    splice_oracle.instances_min = read_number(arguments, "splice_from", "0");
    (void)mallopt(M_MMAP_THRESHOLD, 256 << 10); /* as in `hivemind run` */
    hm_random_init(&bench.random, 1);
    hm_buf_printf(&zones, "[{name: " LARGE_CLUSTER_ZONE ", %s}]",
                  find_argument(arguments, "zone", ""));
    large_cluster_start(&bench.cluster, hm_buf_text(&zones));
    bench.start_us = hm_thread_cpu_us();
    add_nginx_nodes(&bench, read_number(arguments, "nginx", "0"));
    large_cluster_grow(&bench.cluster, 0, bench.hosts);
    report_step(&bench, "all hosts join", 1);
    report_memory();
    if (shape->services > shape->web) {
        measure_changes(&bench, "one change of a service of 20", shape->web, shape->services,
                        5 * changes);
    }
    measure_changes(&bench, "one change of web", 0, shape->web, changes);
    measure_splices(&bench, changes);
    measure_failure(&bench, hm_min(RACK_HOSTS, bench.hosts / 10));
    measure_failure(&bench, bench.hosts / 3);
    report_memory();
    measure_start(&bench);
    large_cluster_stop(&bench.cluster);
    return 0;
}
