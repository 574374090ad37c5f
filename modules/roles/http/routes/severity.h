/* How much attention an object needs. The web UI turns a severity into a color. */
#pragma once

#include "core/service/availability.h"

/* The last three values have the names of the severities of problems. */
enum hm_severity : uint8_t {
    HM_SEVERITY_OK,
    HM_SEVERITY_INFO, /* out of service on purpose */
    HM_SEVERITY_WARNING,
    HM_SEVERITY_CRITICAL,
};

/* Returns the static name of a severity in JSON. */
const char *hm_severity_name(enum hm_severity severity);
/* Returns the severity with this name. An unknown name is a warning. */
enum hm_severity hm_severity_parse(const char *name);
/* Returns true if the instance makes its service available. */
bool hm_instance_view_works(const struct hm_instance_view *instance);
enum hm_severity hm_severity_of_instance(const struct hm_instance_view *instance);
/* Returns the severity of a service or a site. An unknown verdict is a warning. */
enum hm_severity hm_severity_of_verdict(enum hm_verdict verdict, enum hm_cause cause);
