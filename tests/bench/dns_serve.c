/* dns_serve PORT NAMES [FILTERS [CHANGES]]: runs only the DNS server of a node, with one UDP
 * thread, one TCP thread and the zone of dns_services.h. Rewrites CHANGES names every second. Exits
 * when its standard input is closed. */
#include "tests/bench/dns_services.h"

#include "dns_processor/server/server.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    if (argc < 3) {
        (void)fprintf(stderr, "usage: dns_serve PORT NAMES [FILTERS [CHANGES]]\n");
        return 2;
    }
    hm_dns_thread_enter();
    urcu_qsbr_thread_online();
    size_t names = strtoul(argv[2], NULL, 10);
    struct hm_dns_map *map = services_map(names);
    urcu_qsbr_thread_offline();
    struct hm_dns_filters *filters = services_filters(argc > 3 ? argv[3] : NULL);
    struct hm_addr listen = {4, {127, 0, 0, 1}, (uint16_t)strtoul(argv[1], NULL, 10)};
    struct hm_dns_server_config config = {
        .map = map,
        .listen = &listen,
        .listen_count = 1,
        .threads = 1,
        .udp_payload = HM_DNS_UDP_DEFAULT,
        .tcp_connections = 256,
        .tcp_idle_ms = 10000,
    };
    struct hm_buf error = {0};
    struct hm_dns_server *server;
    if (hm_dns_server_start(&config, &error, &server) != HM_OK) {
        (void)fprintf(stderr, "dns_serve: %.*s\n", (int)error.size, (const char *)error.data);
        return 1;
    }
    hm_dns_server_filter(server, filters);
    size_t changes = argc > 4 ? strtoul(argv[4], NULL, 10) : 0;
    struct pollfd input = {STDIN_FILENO, POLLIN, 0};
    for (size_t next = 0; poll(&input, 1, changes ? 10 : -1) == 0;) {
        urcu_qsbr_thread_online();
        for (size_t i = 0; i < changes / 100; i++) {
            services_put(map, next++ % names);
        }
        urcu_qsbr_thread_offline();
    }
    hm_dns_server_stop(server);
    hm_dns_filters_free(filters);
    urcu_qsbr_thread_online();
    hm_dns_map_free(map);
    hm_dns_thread_leave();
    return 0;
}
