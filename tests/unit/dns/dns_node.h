/* A fake node that hosts the dns role through the module interface. It provides YAML settings,
 * records and a catalog with one host, commits writes locally, and sends queries over UDP. */
#pragma once

#include "core/base/memory.h"
#include "core/conf/parser.h"
#include "core/conf/tree.h"
#include "core/node/catalog/catalog.h"
#include "core/node/runtime/module_internal.h"
#include "core/private_api/log_state_calls.h"
#include "dns_processor/settings/zone_settings.h"
#include "tests/unit/dns/dns_fixture.h"

#include <pthread.h>

extern const struct hm_module hm_module;

#define TOKEN 7u /* the token of every request */

/* A callback that another thread has posted to the node's thread. */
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
    struct hm_module_log_state log_state;
    struct hm_buf details;
    struct hm_buf logs;
    struct hm_buf write;      /* the pending write */
    hm_ms deadline;           /* deadline of the pending write */
    struct hm_buf answer;     /* the last response */
    struct hm_buf body;       /* body of the last response */
    struct hm_buf saved_file; /* the file of the secret; no other file is kept */
    struct hm_buf requested;  /* the last request to another node */
    struct hm_id request_target;
    uint64_t request_count;
    uint64_t writes;
    uint64_t index;        /* index of the last event */
    const char *requester; /* role of the requesting node; NULL: a command */
    bool is_simulated;     /* there are no threads */
    pthread_mutex_t lock;  /* protects the posts; a zeroed mutex is valid */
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
    bool has_records;      /* virtual hosts come from the records */
    uint8_t drained_nginx; /* last byte of the address of a consumer; 0: none */
    bool suspects_nginx;   /* that consumer is suspected instead of drained */
    bool claims_nginx;     /* another host reports that consumer as healthy */
    uint16_t nginx_port;   /* port at 127.0.0.2; 127.0.0.3 uses port 80; 0: no nginx nodes */
    const char *marked;    /* the names of the unresponsive members; may be NULL */
    size_t *vhost_lookups; /* counts lookups of virtual hosts, unless NULL */
};

extern struct hm_catalog catalog;

struct running {
    struct hm_conf_errors errors;
    struct hm_conf *conf;
    const struct hm_conf_node *section;
    struct hm_module_ctx ctx;
    int fd;         /* connected to the server */
    bool quiet;     /* records are stored without notifying the module */
    bool are_hosts; /* new consumers also have the host role */
};

/* Parses a configuration section, and asserts that it is valid. */
void read_section(struct running *running, const char *text);
void end_section(struct running *running);
uint16_t free_port(void);
void start(struct running *running, uint16_t port, const char *more);
void stop(struct running *running);
/* Waits until the answers reflect all changes. The query functions below call this function
 * themselves. */
void settle(struct running *running);
/* Waits until a condition is true. */
struct hm_dns;
void wait_until(struct running *running, bool (*is_done)(struct hm_dns *dns));
/* Sends a query over UDP. Free the response with ldns_pkt_free. */
ldns_pkt *query_dns(struct running *running, const char *name, ldns_rr_type type);
/* Sends a query, and asserts the rcode and, unless the expected text is NULL, the first record. */
void expect(struct running *running, const char *name, ldns_rr_type type, int rcode,
            const char *first);
void change(struct running *running, enum hm_change_kind kind, const char *name);
/* Stores a record and notifies the module, like a committed event. */
void put_record(struct running *running, const char *scope, const char *key, struct hm_bytes value);
/* Adds a consumer at 127.0.0.`id`. */
void put_consumer(struct running *running, uint8_t id, const char *name, const char *role,
                  bool failed);
/* Records that a DNS node has a zone in its configuration. The key is "ZONE NODE". */
void put_namer(struct running *running, const char *key);
/* Like put_namer, with a NULL-terminated list of the node's listen addresses. */
void put_listening_namer(struct running *running, const char *key, const char *const *addresses);
const struct hm_record *find(const struct running *running, const char *scope, const char *key);
/* Sends a request of the dns role to the module, and frees `body`. */
void send_role_request(struct running *running, uint32_t number, struct hm_buf *body);
/* Commits the pending write, and delivers its events and its response. */
enum hm_status decide(struct running *running);
void commit(struct running *running);
void expect_fact(struct running *running, const char *fact);
void put_vhost(struct running *running, const char *name, uint64_t index);
void set_catalog(void);
/* Reloads the module with different zones. */
void reload(struct running *running, const char *zones);
/* Stores zone settings as if another node had committed them. */
void put_zone(struct running *running, const char *name, uint32_t ttl_service,
              struct hm_zone_prefix *reverse);
void complete(struct running *running);
bool was_logged(struct running *running, const char *text);
