#include "core/base/status.h"

#include <stddef.h>

struct row {
    const char *name;
    const char *text;
    int exit_code;
};

#define ROW(name, number, exit_code, text) [number] = {#name, text, exit_code},
static const struct row rows[] = {HM_STATUS_TABLE(ROW)};

/* The number may come from a newer release. */
static const struct row *find_status(enum hm_status status)
{
    static const struct row unknown = {"UNKNOWN", "unknown status", 1};
    return (size_t)status < sizeof rows / sizeof *rows && rows[status].name ? &rows[status]
                                                                            : &unknown;
}

const char *hm_status_text(enum hm_status status)
{
    return find_status(status)->text;
}

const char *hm_status_name(enum hm_status status)
{
    return find_status(status)->name;
}

int hm_status_exit_code(enum hm_status status)
{
    return find_status(status)->exit_code;
}
