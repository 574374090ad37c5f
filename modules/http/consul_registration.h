/* Reads what programs send to Consul's agent: JSON bodies of PUT /v1/agent/service/register and
 * /v1/agent/check/register. */
#pragma once

#include "core/base/arena.h"
#include "core/wire/message.h"
#include "modules/http/consul_catalog.h"

#define HM_HTTP_CHECKS_MAX 8u

struct hm_http_check {
    struct hm_check_tag tag;
    enum { HM_HTTP_SAYS_NOTHING, HM_HTTP_SAYS_PASSES, HM_HTTP_SAYS_FAILS } says; /* its Status */
};

struct hm_http_registration {
    char id[HM_HTTP_CONSUL_ID_MAX + 1];              /* of the service */
    struct hm_http_check checks[HM_HTTP_CHECKS_MAX]; /* also among the tags of `announce` */
    uint32_t checks_count;
    struct hm_announce announce;
    struct hm_instance_view
        instance; /* its name, its port, and the address that it has of its own */
};

/* Why a registration is refused. */
struct hm_http_refusal {
    unsigned http_status; /* 0: it is accepted */
    char text[512];       /* a sentence without its final dot */
};

/* Reads a registration, whose tags are in `arena`. False: it is refused. */
bool hm_http_registration_read(const json_t *body, struct hm_http_api *api, struct hm_arena *arena,
                               struct hm_http_registration *out, struct hm_http_refusal *refusal);
/* Reads a check of a service with this address and port. False: it is refused. */
bool hm_http_check_read(const json_t *body, struct hm_http_api *api, const struct hm_addr *service,
                        struct hm_http_check *out, struct hm_http_refusal *refusal);
/* Is this an address of this machine, or its name? */
bool hm_http_is_here(const char *text);

/* The value of a field in any of the spellings "CheckID", "checkid" and "check_id"; NULL: it is
 * missing, or null. */
json_t *hm_http_consul_field(const json_t *object, const char *name);
/* The same of type text; "": it is missing. */
const char *hm_http_consul_text(const json_t *object, const char *name,
                                struct hm_http_refusal *refusal);
/* A duration in milliseconds, as "30s", of at most a week; 0: it is missing. */
uint32_t hm_http_consul_time(const json_t *object, const char *name,
                             struct hm_http_refusal *refusal);
/* The body as JSON. NULL: the request was refused. */
json_t *hm_http_consul_body(struct hm_http_call *call);
