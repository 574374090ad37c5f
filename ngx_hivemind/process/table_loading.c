#include "ngx_hivemind/process/table_loading.h"

#include "ngx_hivemind/process/shared_memory.h"

#include <hivemind/system.h>

#include <sys/fsuid.h>

/* The longest time after a start for which workers wait for the node's first synchronization. */
static constexpr hm_ms FIRST_SYNC_MS = 1000;
static constexpr hm_ms FIRST_SYNC_POLL_MS = 5;

struct hm_route_keys ngx_hivemind_withheld_services;
/* Set in the master, and inherited by the workers; 0: workers do not wait. */
static hm_ms first_sync_deadline;

enum hm_status ngx_hivemind_read_table(const struct ngx_hivemind_conf *conf,
                                       struct hm_table_file *file, struct hm_writer *writer)
{
    struct stat about;
    file->boot = hm_route_boot(hm_boot_id());
    (void)setfsuid(stat((char *)conf->state.data, &about) == 0 ? about.st_uid : 0);
    enum hm_status status = hm_table_file_read(file, writer);
    (void)setfsuid(geteuid());
    return status;
}

static void make_table(ngx_cycle_t *cycle, const struct ngx_hivemind_conf *conf,
                       struct hm_table *table, const ngx_str_t *path)
{
    struct hm_writer writer;
    struct hm_table_file file = {.path = (const char *)path->data};
    if (table->map) {
        return;
    }
    if (hm_table_create(table) != HM_OK || hm_writer_open(&writer, table) != HM_OK) {
        ngx_log_error(NGX_LOG_EMERG, cycle->log, ngx_errno,
                      "hivemind: cannot allocate memory for the table \"%V\"; the table stays "
                      "empty until nginx is restarted",
                      path);
        hm_table_close(table);
        return;
    }
    enum hm_status status = ngx_hivemind_read_table(conf, &file, &writer);
    if (status != HM_OK && status != HM_NOT_FOUND) {
        ngx_log_error(NGX_LOG_WARN, cycle->log, status == HM_DAMAGED ? 0 : ngx_errno,
                      "hivemind: cannot load the saved table \"%V\"%s: %s; the missing data will "
                      "be fetched from the cluster",
                      path, writer.routes ? " completely" : "",
                      status == HM_STALE ? "it was written by a newer release"
                                         : hm_status_text(status));
    }
    HM_EACH(file.withheld.items, file.withheld.count, service) {
        hm_route_keys_add(&ngx_hivemind_withheld_services, service);
    }
    hm_table_file_close(&file);
    hm_writer_close(&writer);
}

/* Returns false if other workers have served requests until now, as in a reload or a binary
 * upgrade, or if no node will run. */
static bool is_cold_start(const ngx_cycle_t *cycle)
{
    const ngx_core_conf_t *core = (ngx_core_conf_t *)ngx_get_conf(cycle->conf_ctx, ngx_core_module);
    /* A service manager can also pass sockets, but only an old master renames its PID file. */
    const bool is_upgrade = ngx_inherited && access((const char *)core->oldpid.data, F_OK) == 0;
    return core->master && ngx_is_init_cycle(cycle->old_cycle) && !is_upgrade;
}

void ngx_hivemind_make_tables(ngx_cycle_t *cycle, const struct ngx_hivemind_conf *conf)
{
    if (hm_table_details(&ngx_hivemind_table).current) {
        hm_route_keys_fini(&ngx_hivemind_withheld_services);
        first_sync_deadline = 0;
    }
    make_table(cycle, conf, &ngx_hivemind_table, &conf->table_path);
    make_table(cycle, conf, &ngx_hivemind_certificates, &conf->certificates_path);
    if (is_cold_start(cycle)) {
        first_sync_deadline = hm_now_ms() + FIRST_SYNC_MS;
    }
}

void ngx_hivemind_wait_for_first_sync()
{
    while (hm_now_ms() < first_sync_deadline && !hm_table_details(&ngx_hivemind_table).current) {
        ngx_msleep(FIRST_SYNC_POLL_MS);
    }
    ngx_time_update();
}
