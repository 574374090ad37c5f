#include "ngx_hivemind/process/shared_memory.h"

#include <sys/mman.h>

struct hm_table ngx_hivemind_table = {.fd = -1};
struct hm_table ngx_hivemind_certificates = {.fd = -1};
struct hm_endpoint_counts *ngx_hivemind_counts;

void ngx_hivemind_make_counts(ngx_cycle_t *cycle)
{
    if (ngx_hivemind_counts) {
        return;
    }
    void *memory = mmap(NULL, sizeof *ngx_hivemind_counts, PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) {
        ngx_log_error(
            NGX_LOG_WARN, cycle->log, ngx_errno,
            "hivemind: cannot allocate shared memory for request counters: \"hivemind_status\" "
            "reports no counts, and each worker detects failed instances separately");
    } else {
        ngx_hivemind_counts = memory;
        hm_endpoint_counts_sample(ngx_hivemind_counts, ngx_current_msec);
    }
}
