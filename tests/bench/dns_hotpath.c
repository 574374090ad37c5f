/* dns_hotpath [NAMES [FILTERS|signed|secondary [missing]]]: measures the CPU time per response
 * in nanoseconds, in one process and without sockets. Queries NAMES services (default 100,000)
 * with two addresses each, in random order.
 *
 *  FILTERS    uses these filters and a cookie in each query, for example
 *             '[{acl: {allow: [10.0.0.0/8]}}, {cookies: {}}]'
 *  signed     uses a signed zone
 *  secondary  uses a secondary zone
 *  missing    queries names that do not exist
 *
 * With ANSWERS=10000 in the environment, runs 5 rounds of 10,000 queries, few enough to count
 * instructions with valgrind --tool=callgrind --toggle-collect=hm_dns_answer. */
#include "tests/bench/dns_services.h"

#include "core/base/assert.h"
#include "core/base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define ROUNDS  5
#define QUERIED 65536u /* number of distinct queries, a power of two */

/* Returns the CPU time of this thread, which other processes barely affect. */
static double seconds(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* Adds an EDNS cookie to each query. The filter `cookies` supplies the server cookie, if it is
 * configured. */
static void add_cookies(struct hm_dns_answerer *answerer, struct question *questions,
                        const struct hm_dns_client *client)
{
    uint8_t cookie[COOKIE_SIZE] = "c";
    uint8_t out[HM_DNS_UDP_DEFAULT];
    struct question first = questions[0];
    question_add_cookie(&first, cookie, 8);
    size_t size = hm_dns_answer_filtered(answerer, answerer->filters, client,
                                         (struct hm_bytes){first.packet, first.size}, out)
                      .size;
    HM_ASSERT(size > COOKIE_SIZE);
    memcpy(cookie, out + size - COOKIE_SIZE, COOKIE_SIZE);
    for (size_t i = 0; i < QUERIED; i++) {
        question_add_cookie(&questions[i], cookie, COOKIE_SIZE);
    }
}

int main(int argc, char **argv)
{
    size_t names = argc > 1 ? strtoul(argv[1], NULL, 10) : 100000;
    if (names == 0) {
        (void)fprintf(stderr, "usage: dns_hotpath [NAMES [FILTERS|signed|secondary [missing]]]\n");
        return 2;
    }
    hm_dns_thread_enter();
    urcu_qsbr_thread_online();
    double started = seconds();
    const char *how = argc > 2 ? argv[2] : "";
    bool is_signed = strcmp(how, "signed") == 0;
    bool secondary = strcmp(how, "secondary") == 0;
    struct hm_dns_map *map = secondary ? services_secondary(names) : services_map(names);
    if (is_signed) {
        services_sign(map, names);
    }
    printf("%zu names inserted in %.0f ms\n", names, (seconds() - started) * 1e3);
    struct question *questions = services_questions(SERVICES_ZONE, names, QUERIED);
    for (size_t i = 0; i < QUERIED; i++) {
        if (argc > 3) {
            question_use_missing_name(&questions[i]);
        }
        if (is_signed) {
            question_set_dnssec_ok(&questions[i]);
        }
    }
    struct hm_dns_answerer answerer = {.map = map, .udp_payload = HM_DNS_UDP_DEFAULT};
    struct hm_dns_client client = {.addr = {4, {10, 0, 0, 1}, 4242}, .time_ms = hm_dns_time_ms()};
    answerer.filters = services_filters(*how && !is_signed && !secondary ? how : NULL);
    if (answerer.filters) {
        add_cookies(&answerer, questions, &client);
    }
    const char *fewer = getenv("ANSWERS");
    uint32_t answers = fewer ? (uint32_t)strtoul(fewer, NULL, 10) : 2000000;
    uint8_t out[HM_DNS_UDP_DEFAULT];
    for (int round = 0; round < ROUNDS; round++) {
        started = seconds();
        for (uint32_t i = 0; i < answers; i++) {
            const struct question *question = &questions[i % QUERIED];
            struct hm_bytes packet = {question->packet, question->size};
            size_t size = (answerer.filters ? hm_dns_answer_filtered(&answerer, answerer.filters,
                                                                     &client, packet, out)
                                            : hm_dns_answer(&answerer, packet, false, out))
                              .size;
            HM_ASSERT(size > question->size && (out[3] & 15) == (argc > 3 ? HM_DNS_NXDOMAIN : 0));
            if (i % 16 == 0) {
                urcu_qsbr_quiescent_state();
            }
        }
        printf("%.0f ns per answer\n", (seconds() - started) * 1e9 / answers);
    }
    hm_dns_filters_free((struct hm_dns_filters *)answerer.filters);
    hm_free(questions);
    hm_dns_map_free(map);
    hm_dns_thread_leave();
    return 0;
}
