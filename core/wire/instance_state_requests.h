/* The requests with which a command reads what the catalog does not show about its host's
 * instances. The role `host` answers them only for its own node, since release 3.0. A reply has one
 * line for each instance, which hm_instance_selector_read parses. */
#pragma once

#include <stdint.h>

/* Returns the instances that are drained by name, after a first line: "1" if the whole machine is
 * drained, and otherwise "0". An absent instance has its hm_instance_key as the service. */
constexpr uint32_t HM_NAMED_DRAINS_REQUEST = 4;
/* The body is the name of a service. Returns its instances that no request can withdraw or replace,
 * because the configuration or a container defines them. */
constexpr uint32_t HM_FIXED_INSTANCES_REQUEST = 5;

/* The following requests are for `hivemind reload`, since release 3.1. */

/* Returns the ports of the instances, in the format of hm_host_ports_encode. */
constexpr uint32_t HM_HOST_PORTS_REQUEST = 6;
/* The body is a timeout in decimal milliseconds. The reply is the change_report of the host's
 * current services, or HM_BUSY while the host delays their publication. */
constexpr uint32_t HM_PUBLICATION_REQUEST = 7;
