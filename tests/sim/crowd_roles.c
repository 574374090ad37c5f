#include "tests/sim/crowd_roles.h"

#include "tests/publish_config.h"

static enum hm_status publish_web(struct hm_module_ctx *ctx, struct hm_buf *)
{
    struct hm_service web = {.name = hm_name_of("web"), .port = 8080, .weight = 1};
    hm_module_publish_config(ctx, &(struct hm_host_config){.services = &web, .services_count = 1});
    return HM_OK;
}

static const char *const performs_control[] = {"control", nullptr};
static const char *const performs_dns[] = {"dns", nullptr};
static const char *const performs_host[] = {"host", nullptr};

const struct hm_module crowd_control_role = {
    .abi = HM_MODULE_ABI, .kind = HM_MODULE_ROLE, .name = "control", .roles = performs_control};

const struct hm_module crowd_dns_role = {.abi = HM_MODULE_ABI,
                                         .kind = HM_MODULE_ROLE,
                                         .name = "dns",
                                         .roles = performs_dns,
                                         .tracked_roles = performs_dns,
                                         .feeds = HM_FEEDS_STATE};

const struct hm_module crowd_host_role = {.abi = HM_MODULE_ABI,
                                          .kind = HM_MODULE_ROLE,
                                          .name = "host",
                                          .roles = performs_host,
                                          .tracked_roles = performs_dns,
                                          .start = publish_web};
