/* A simulated node for role `dns`, behind the module interface: settings from YAML, records, a
 * catalog with one host, writes that are decided here, and queries over UDP. */
#pragma once

#include "core/base/memory.h"
#include "core/conf/parser.h"
#include "core/conf/tree.h"
#include "core/node/catalog/catalog.h"
#include "core/node/runtime/module_internal.h"
#include "dns_processor/settings/zone_settings.h"
#include "tests/unit/dns/dns_fixture.h"

#include <pthread.h>

extern const struct hm_module hm_module;

#define TOKEN 7u /* of all requests */

/* For the node's thread, from any other. */
struct post {
    void (*run)(struct hm_module_ctx *ctx, void *argument);
    void *argument;
};

struct hm_module_ctx {
    void *state;
    struct hm_view view;
    struct hm_node_config config;
    struct hm_id id;
    hm_ms now;
    hm_ms wake;
    struct hm_buf details;
    struct hm_buf logs;
    struct hm_buf write;     /* what is to be written */
    hm_ms deadline;          /* of that */
    struct hm_buf answer;    /* the last one */
    struct hm_buf body;      /* of that */
    struct hm_buf kept;      /* the file that was kept last */
    struct hm_buf requested; /* what another node was asked last */
    struct hm_id asked_node;
    uint64_t asks;
    uint64_t writes;
    uint64_t index;        /* of the last event */
    const char *requester; /* role of the node that asks; NULL: a command */
    bool is_simulated;     /* there are no threads */
    pthread_mutex_t lock;  /* protects the posts; all zero is a valid one */
    pthread_cond_t posted;
    struct post posts[64];
    size_t post_count;
};

struct hm_catalog {
    struct hm_catalog_host host;
    struct hm_host_config config;
    struct hm_service service;
    struct hm_label tag;
    bool has_host;
    bool healthy;
    bool has_records;      /* virtual hosts are those of the records */
    uint8_t drained_nginx; /* last byte of the address of a consumer; 0: none */
    bool suspects_nginx;   /* that one is suspected, not drained */
    bool claims_nginx;     /* another host says that this one is well */
    uint16_t nginx_port;   /* of 127.0.0.2, beside 127.0.0.3 at port 80; 0: there are none */
    size_t *vhosts_asked;  /* counts the virtual hosts that were asked about, unless NULL */
};

extern struct hm_catalog catalog;

struct running {
    struct hm_conf_errors errors;
    struct hm_conf *conf;
    const struct hm_conf_node *section;
    struct hm_module_ctx ctx;
    int fd;         /* connected to the server */
    bool quiet;     /* records are put without telling the module of each */
    bool are_hosts; /* consumers that are put have role host, too */
};

/* Reads a section; asserts that it is one. */
void read_section(struct running *running, const char *text);
void end_section(struct running *running);
uint16_t free_port(void);
void start(struct running *running, uint16_t port, const char *more);
void stop(struct running *running);
/* Answers follow all changes when this returns. What asks or looks below does so itself. */
void settle(struct running *running);
/* Waits until this is true. */
struct hm_dns;
void wait_until(struct running *running, bool (*is_done)(struct hm_dns *dns));
/* Asks over UDP; for ldns_pkt_free. */
ldns_pkt *ask_dns(struct running *running, const char *name, ldns_rr_type type);
/* The same; asserts the rcode, and the text of the first record unless it is NULL. */
void expect(struct running *running, const char *name, ldns_rr_type type, int rcode,
            const char *first);
void change(struct running *running, enum hm_change_kind kind, const char *name);
/* As an event does: the record, then the note. */
void put_record(struct running *running, const char *scope, const char *key, struct hm_bytes value);
/* A consumer at 127.0.0.`id`. */
void put_consumer(struct running *running, uint8_t id, const char *name, const char *role,
                  bool failed);
/* A dns node records that it names a zone: "ZONE NODE". */
void put_namer(struct running *running, const char *key);
/* The same, and where it answers; NULL ends the list. */
void put_listening_namer(struct running *running, const char *key, const char *const *addresses);
const struct hm_record *find(const struct running *running, const char *scope, const char *key);
/* Asks the module a message of role dns; frees `body`. */
void ask_role(struct running *running, uint32_t number, struct hm_buf *body);
/* The write under way is decided: its changes come as events, its answer too. */
enum hm_status decide(struct running *running);
void commit(struct running *running);
void expect_fact(struct running *running, const char *fact);
void put_vhost(struct running *running, const char *name, uint64_t index);
void set_catalog(void);
/* A reload with other zones, as the node does it. */
void reload(struct running *running, const char *zones);
/* Settings that somebody else committed. */
void put_zone(struct running *running, const char *name, uint32_t ttl_service,
              struct hm_zone_prefix *reverse);
void complete(struct running *running);
bool was_logged(struct running *running, const char *text);
