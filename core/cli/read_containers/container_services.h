/* Containers, as the reader of their labels knows them (ask_container_engine.c). */
#pragma once

#include "core/base/json_text.h"
#include "core/cli/cli.h"

#define HM_LABELS_MAX 9u /* of one container; the last one says that there are too many */

/* A service that a label announces. */
struct hm_container_label {
    struct hm_announce
        announce;      /* its port is that in the container, or 0; its first tag names it */
    const char *wrong; /* the error in the label; NULL: none */
    /* Its tag with the container's address in the network that --address names; NULL: there is
     * none. */
    struct hm_name *address;
    char network[HM_NAME_MAX + 1];
    hm_ms open_until; /* its port was open, and is not looked at again before this time */
};

struct hm_container {
    char id[72];
    char name[136];
    const char *engine;    /* path of its socket; empty: that of the machine */
    struct hm_arena arena; /* of what its labels say */
    struct hm_container_label labels[HM_LABELS_MAX];
    uint32_t labels_count; /* 0: the engine has not told them yet */
    char listed[16];       /* state in the engine's last list */
    hm_ms listed_at;       /* which list that was */
    unsigned asks;         /* with so many lists to come the engine is asked about it */
    json_t *told;          /* what the engine said of it last */
    json_t *network;       /* the same of the container whose network it uses, while it ran */
    int pid;               /* of its main process, as the engine told; 0: it has ended */
    int process;           /* pidfd of that; -1: it has ended */
    hm_ms stops_until;     /* it was asked to end, and gets no new requests before that */
};

/* Has a container a label for this program? `labels`: an object with all of them. Those that
 * `compose run` copies from a service to the container of a single command do not count. */
bool hm_container_is_labelled(const json_t *labels);
/* Takes over what the engine says of the container, and of the one whose network it uses, which may
 * be the same. False: it cannot be read. */
bool hm_container_read(struct hm_container *container, json_t *told, json_t *network);
/* Appends its services, and what is wrong with them. True: a program does not listen on its port,
 * and may be starting. A port that is open counts so for `open_ms`. */
bool hm_container_list(struct hm_container *container, hm_ms now, hm_ms open_ms,
                       struct hm_arena *arena, struct hm_containers *list);
void hm_container_free(struct hm_container *container);

/* The socket of this machine's engine: that of Podman if only that is there, else Docker's. */
const char *hm_engine_find(void);
