/* The state of containers in the label reader (engine_client.c). */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "modules/extensions/containers/messages.def"

/* Maximum labels per container; the last entry reports that there are too many. */
#define HM_LABELS_MAX 9u

/* A service that a label announces. */
struct hm_container_label {
    /* The parsed label. Its port is the container port, or 0; its first tag names the container. */
    struct hm_announce announce;
    const char *error; /* the error in the label; NULL: none */
    /* The tag for the container's address in the network that --address specifies; NULL: none. */
    struct hm_name *address;
    char network[HM_NAME_MAX + 1];
    hm_ms open_until; /* the port was open, and is not checked again before this time */
};

struct hm_container {
    char id[72];
    char name[136];
    const char *engine;    /* path of the engine's socket; empty: the default engine */
    struct hm_arena arena; /* memory of the parsed labels */
    struct hm_container_label labels[HM_LABELS_MAX];
    uint32_t labels_count;    /* number of `labels`; 0: the container was not inspected yet */
    char listed[16];          /* the container's state in the engine's last list */
    hm_ms listed_at;          /* time of the list that `listed` comes from */
    unsigned inspections_due; /* number of future lists that trigger an inspection */
    json_t *details;          /* the last inspection result */
    /* The last inspection result of the running container that owns this container's network. */
    json_t *network;
    char owner_id[72]; /* the container that owns the network; empty: this container */
    bool is_detached;  /* the owner has left the network namespace of this container */
    int pid;           /* PID of the main process; 0: exited */
    int process;       /* pidfd of the main process; -1: exited */
    hm_ms stops_until; /* the container is stopping, and gets no new requests until then */
    hm_ms removed_at;  /* time of the first list that lacked the container; 0: it is listed */
    /* The engine does not report every stop request, so a crash may have been a stop. */
    bool may_miss_stop;
    bool is_sent_as_crashed; /* in the last list for the node */
    /* The following fields describe the latest run. */
    bool is_exit_reported;  /* by an event or an inspection */
    int exit_code;          /* 0 until the engine has reported the exit */
    bool is_stop_requested; /* the engine has reported a stop, or a signal that ends the process */
    hm_ms signaled_at;      /* time of the last signal that may be a stop; 0: none */
};

/* Returns true if the JSON object `labels` has a Hivemind label. Ignores the one-off containers
 * of `compose run`, which inherit their service's labels. */
bool hm_container_is_labelled(const json_t *labels);
/* Stores the inspection results of the container and of the container whose network it uses,
 * which may be the same. Returns false if they are malformed. */
bool hm_container_read(struct hm_container *container, json_t *details, json_t *network);
/* Forgets how the previous run has ended. */
void hm_container_note_start(struct hm_container *container);
/* Records the exit code of the main process. */
void hm_container_note_exit(struct hm_container *container, int exit_code, hm_ms now);
/* Returns true if the latest run has ended with an error, and without a request to stop. */
[[nodiscard]] bool hm_container_has_crashed(const struct hm_container *container);
/* Appends the container's services and their problems to `list`. Returns true if an application
 * is not listening and may be starting. An open port is not checked again for `open_ms`. */
bool hm_container_list(struct hm_container *container, hm_ms now, hm_ms open_ms,
                       struct hm_arena *arena, struct hm_containers *list);
void hm_container_free(struct hm_container *container);

/* Returns the default engine's socket: Docker's, unless only Podman's exists. */
const char *hm_engine_find(void);
