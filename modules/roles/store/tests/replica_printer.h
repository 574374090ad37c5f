/* Prints the state of a replica for the trace of the simulation. */
#pragma once

#include "modules/roles/store/replica.h"

/* Prints a version vector, with its timestamps in seconds after the Unix time `start_ms`. */
void sim_store_print_vector(uint64_t start_ms, const char *what, const struct hm_store_vector *has);
/* Prints the cells of a replica with their versions. */
void sim_store_print_cells(struct hm_store_file *file);
