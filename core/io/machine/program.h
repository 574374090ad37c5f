/* Runs another program of this machine, with a deadline, and collects what it prints. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/status.h"

#include <limits.h>

#define HM_PROGRAM_OUTPUT_BYTES_MAX (256u << 10)
#define HM_PROGRAM_PATH_BYTES       256u

/* All zero: empty. */
struct hm_program_result {
    int exit_code;        /* 128 + the signal's number after a signal */
    struct hm_buf output; /* standard output and standard error in order; the rest beyond
                             HM_PROGRAM_OUTPUT_BYTES_MAX is dropped */
};

/* Finds a program in $PATH, then in the directories for administrators, which may be missing there.
 * False: not found, and `path` is unchanged. */
bool hm_program_find(const char *name, char path[HM_PROGRAM_PATH_BYTES]);

/* Runs `argv` (NULL-terminated; argv[0] is a path or a name for hm_program_find) without input,
 * with messages in English. HM_OK: the program has ended, with any exit code. HM_NOT_FOUND: there
 * is no such program. HM_TIMEOUT: it was killed after `timeout_ms`, with its children. HM_IO: it
 * could not be started. Call hm_program_result_fini in any case. */
HM_MUST_USE enum hm_status hm_program_run(const char *const argv[], uint32_t timeout_ms,
                                          struct hm_program_result *out);
/* Like hm_program_run, but the program reads `input` from its standard input. */
HM_MUST_USE enum hm_status hm_program_run_with_input(const char *const argv[],
                                                     struct hm_bytes input, uint32_t timeout_ms,
                                                     struct hm_program_result *out);
/* Runs a program. True: it has ended with exit code 0. */
bool hm_program_succeeds(const char *const argv[], uint32_t timeout_ms);
void hm_program_result_fini(struct hm_program_result *result);

/* Gets the directory of the running executable. Returns false if it is unknown. */
bool hm_program_directory(char out[PATH_MAX]);
/* Finds the file `name` in the directory `installed` or `built`, both relative to the running
 * executable. Returns false if it is in neither. */
bool hm_program_file(const char *installed, const char *built, const char *name,
                     char out[PATH_MAX]);
