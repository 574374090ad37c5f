/* enroll NAME [--no-control | --other]: reads a join token from standard input, uses it to obtain
 * the cluster key, and prints the cluster's response as JSON. `hivemind join` would write the
 * response to files. With --other, enrolls as a different machine. */
#include "modules/commands/setup/enroll_client.h"

#include <stdio.h>
#include <string.h>

static void print_addr(const char *name, const struct hm_addr *addr)
{
    char text[HM_ADDR_TEXT_BYTES];
    printf(", \"%s\": \"%s\"", name, hm_addr_format(addr, text));
}

static void print_enrolled(const struct hm_enroll_result *enrolled)
{
    char text[HM_ADDR_TEXT_BYTES];
    printf("{\"key_id\": \"%08x\", \"control_total\": %u, \"becomes_control\": %s",
           hm_key_id(&enrolled->key), enrolled->control_total,
           enrolled->becomes_control ? "true" : "false");
    print_addr("member", &enrolled->member);
    print_addr("seen", &enrolled->observed_addr);
    printf(", \"controls\": [");
    for (size_t i = 0; i < enrolled->control_count; i++) {
        printf("%s\"%s\"", i ? ", " : "", hm_addr_format(&enrolled->controls[i], text));
    }
    printf("], \"zones\": [");
    for (size_t i = 0; i < enrolled->zone_count; i++) {
        printf("%s\"%s\"", i ? ", " : "", enrolled->zones[i]);
    }
    printf("]}\n");
}

int main(int argc, char **argv)
{
    char text[1024] = "";
    struct hm_token token;
    struct hm_enroll_result enrolled;
    struct hm_buf error = {0};
    struct hm_key secret = {{1, argc > 2 && strcmp(argv[2], "--other") == 0}};
    struct hm_enroll_options request = {
        .token = &token, .secret = &secret, .may_control = argc < 3};
    if (argc < 2 || !fgets(text, sizeof text, stdin)) {
        return 2;
    }
    request.name = hm_name_of(argv[1]);
    enum hm_status status =
        hm_token_parse(hm_bytes_of_text(text), &token, &request.addresses, &error);
    if (status == HM_OK) {
        status = hm_enroll(&request, &enrolled, &error);
    }
    if (status == HM_OK) {
        print_enrolled(&enrolled);
    } else {
        fprintf(stderr, "%.*s\n", (int)error.size, (const char *)error.data);
    }
    hm_buf_fini(&error);
    return hm_status_exit_code(status);
}
