/* Mass failures in a simulated cluster: many hosts fail, at once or one after the other. Compares
 * the instances that the removal brake keeps with the expected ones. */
#pragma once

#include "core/base/ids.h"

#include <stdbool.h>
#include <stddef.h>

#define MASS_FAILURE_SERVICES  3
#define MASS_FAILURE_HOSTS_MAX 24
/* A shorter brake could expire before the check that it held. */
#define MASS_FAILURE_BRAKE_MIN_MS 16000u

struct cluster;
struct cluster_node;
struct hm_view;

/* The state of one network slot in a mass failure. */
struct mass_failure_host {
    bool crashes;
    bool held;         /* the brake is expected to hold this host */
    bool comes_back;   /* returns while the brake holds */
    bool away;         /* killed, and not yet restarted */
    bool member;       /* has rejoined since its restart */
    uint64_t until_ms; /* log time until which the brake holds, as first seen; 0: it does not */
};

/* A mass failure, with its hosts indexed by network slot. */
struct mass_failure {
    size_t rounds; /* 0: no mass failures */
    size_t over;   /* completed rounds */
    struct mass_failure_host hosts[MASS_FAILURE_HOSTS_MAX];
};

const char *mass_failure_service(size_t number);

void mass_failures_start(struct cluster *cluster);
/* Checks the view of a control node in any cluster: a host that the brake holds has records but
 * is not a member, and a host that is neither held nor a member has no records. */
void mass_failures_check_view(struct cluster_node *node, const struct hm_view *view);
void mass_failures_check_end(struct cluster *cluster);
