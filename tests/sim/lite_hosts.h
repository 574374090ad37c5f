/* Lite hosts in a simulated cluster, with the real lease of hivemind-lite over the simulated
 * network. They stop, crash, move, and return with another config or a wrong clock. At the end the
 * cluster must know their actual state. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/ids.h"
#include "core/programs/lite/lease.h"
#include "core/wire/message.h"

#define CLUSTER_LITES_MAX 6

struct cluster;
struct cluster_node;

/* A lite host. Its network slot follows the slots of the nodes. */
struct cluster_lite {
    struct cluster *cluster;
    size_t slot;
    struct hm_id id;
    struct hm_name name;
    bool runs;
    bool gone; /* permanently stopped */
    hm_ms paused_until;
    uint64_t starts;  /* process starts; events for earlier processes are ignored */
    uint64_t changes; /* number of changes to its expected state */
    hm_ms changed_at;
    hm_ms wake_at;
    uint8_t subnet;      /* third byte of its address, which changes when it moves */
    bool clock_is_wrong; /* its clock is sometimes wrong at startup */
    unsigned services;   /* bit mask */
    uint16_t port;       /* port of all its services; identifies the config */
    uint32_t interval_ms;
    struct hm_buf config;
    struct lite_lease lease;
    struct hm_buf sent;                      /* the last message that it sent */
    const struct cluster_node *lease_holder; /* before a candidate joined or left */
    uint64_t let_go;                         /* value of `changes` when the log dropped the host */
    uint64_t let_go_at;                      /* log index at that time */
};

/* Starts cluster->lite_count lite hosts. */
void lites_start(struct cluster *cluster);
void lites_fini(struct cluster *cluster);

/* Functions for the network and the faults, for a slot that may belong to a lite host. */
struct cluster_lite *lite_at(struct cluster *cluster, size_t slot); /* NULL: a node's slot */
struct hm_addr lite_addr(const struct cluster_lite *lite);
void lite_receive(struct cluster_lite *lite, size_t from, struct hm_bytes payload);
void lite_refused(struct cluster_lite *lite, size_t by);
void lite_kill(struct cluster_lite *lite);
void lite_boot(struct cluster_lite *lite);

/* ---- lite_hosts_check.c ---- */

/* Returns true if this host's clock is sometimes wrong at startup. */
bool lites_clock_is_wrong(const struct cluster *cluster, const struct hm_id *id);
/* Returns the number of running lite hosts. */
size_t lites_running(const struct cluster *cluster);
/* Schedules a check that all nodes know the host's latest change. A further change cancels the
 * check. */
void lite_schedule_check(struct cluster_lite *lite);
/* Starts the quiet phase, in which the hosts are checked continuously while one lease holder joins
 * and one leaves. Only the leases of these lease holders may move. */
void lites_start_quiet(struct cluster *cluster);
void lites_check_end(struct cluster *cluster);
