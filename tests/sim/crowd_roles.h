/* Minimal roles for a crowd (crowd.h) that tests membership. */
#pragma once

#include <hivemind/module.h>

extern const struct hm_module crowd_control_role;
/* A consumer: it has a catalog, but serves nothing. */
extern const struct hm_module crowd_dns_role;
/* Announces one instance of the service `web`. */
extern const struct hm_module crowd_host_role;
