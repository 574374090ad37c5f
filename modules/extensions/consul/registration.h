/* Parses the JSON bodies of PUT /v1/agent/service/register and /v1/agent/check/register. */
#pragma once

#include "modules/extensions/consul/catalog.h"
#include "modules/extensions/consul/consul.h"
#include <hivemind/base.h>

#define HM_CONSUL_CHECKS_MAX 8u

struct hm_consul_check {
    struct hm_check_tag tag;
    enum {
        HM_CONSUL_REPORTS_NOTHING,
        HM_CONSUL_REPORTS_PASSING,
        HM_CONSUL_REPORTS_FAILING
    } initial_status; /* the field "Status" of the check's definition */
};

struct hm_consul_registration {
    char id[HM_HTTP_ID_MAX + 1]; /* ID of the service */
    /* The checks, which are also encoded in the tags of `announce`. */
    struct hm_consul_check checks[HM_CONSUL_CHECKS_MAX];
    uint32_t checks_count;
    struct hm_announce announce;
    struct hm_instance_view instance; /* the name, port and custom address */
};

/* Why a registration is refused. */
struct hm_consul_refusal {
    unsigned http_status; /* status of the error response; 0: the request is accepted */
    char text[512];       /* the error message: a sentence without the final period */
};

/* Reads a registration, whose tags are in `arena`. False: it is refused. */
bool hm_consul_registration_read(const json_t *body, struct hm_consul *consul,
                                 struct hm_arena *arena, struct hm_consul_registration *out,
                                 struct hm_consul_refusal *refusal);
/* Reads a check of a service with this address and port. False: it is refused. */
bool hm_consul_check_read(const json_t *body, struct hm_consul *consul,
                          const struct hm_addr *service, struct hm_consul_check *out,
                          struct hm_consul_refusal *refusal);

/* The value of a field in any of the spellings "CheckID", "checkid" and "check_id"; NULL: it is
 * missing, or null. */
json_t *hm_consul_field(const json_t *object, const char *name);
/* Like hm_consul_field, for a string. Returns "" if the field is missing. */
const char *hm_consul_text(const json_t *object, const char *name,
                           struct hm_consul_refusal *refusal);
/* Parses a duration such as "30s", of at most a week. Returns milliseconds, or 0 if it is
 * missing. */
uint32_t hm_consul_time(const json_t *object, const char *name, struct hm_consul_refusal *refusal);
/* Parses the body as JSON. Returns NULL after rejecting the request. */
json_t *hm_consul_body(struct hm_http_call *call);
