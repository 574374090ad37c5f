/* The private interface for a bundled module that registers services through the `host` role. The
 * module exports `const struct hm_host_extension hm_host_extension`, and receives the body of each
 * message host_extension_request. Only the control socket accepts that message. */
#pragma once

#include "modules/roles/host/host.h"

/* The name of the extension's module. */
#define HM_HOST_EXTENSION "containers"

/* The functions of the host role that an extension may call. A module cannot see the symbols of
 * another module, so the role passes this table. */
struct hm_host_functions {
    struct hm_addr (*addr)(const struct hm_host *host,
                           const struct hm_service *service); /* see hm_host_addr */
    struct hm_host_service *(*announce)(struct hm_host *host, const struct hm_service *service,
                                        bool is_privileged, enum hm_status *status,
                                        struct hm_buf *why); /* see hm_host_announce */
    /* Sets the result of the service's externally reported check. */
    void (*report_health)(struct hm_host_service *own, enum hm_health health, const char *why);
    /* Removes a service from the host, and frees it. After HM_CRASH_OPEN, the service remains for a
     * day instead; see hm_host_is_crash_remnant. */
    void (*remove)(struct hm_host *host, struct hm_host_service *own);
    void (*forget_unused_drains)(struct hm_host *host,
                                 const struct hm_name *name); /* see hm_host_forget_unused_drains */
};

/* Every field is required. The hooks run on the node's thread. */
struct hm_host_extension {
    const char *release; /* HM_VERSION; must remain the first field */
    size_t state_size;   /* size of host->extension_state, which is zeroed */
    /* Applies a request, whose `body` is not trusted. Sets `changed` if the services may have
     * changed; the role then publishes them. Any status except HM_OK rejects the request. */
    enum hm_status (*request)(struct hm_host *host, const struct hm_host_functions *functions,
                              struct hm_bytes body, bool is_privileged, bool *changed);
    void (*reload)(struct hm_host *host); /* called when the configured services may have changed */
    void (*status)(struct hm_host *host); /* adds fields to `hivemind status` */
    void (*fini)(struct hm_host *host);
};

/* Loads the extension, if it is installed. Logs the reason if it is unusable. */
void hm_host_extension_start(struct hm_host *host);
/* Passes a host_extension_request to the extension, and replies. */
void hm_host_extension_handle(struct hm_host *host, const struct hm_host_request *request);
/* Frees the extension's state, if there is any. */
void hm_host_extension_fini(struct hm_host *host);
