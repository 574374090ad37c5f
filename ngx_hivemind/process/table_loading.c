#include "ngx_hivemind/process/table_loading.h"

#include "ngx_hivemind/process/shared_memory.h"

#include <hivemind/system.h>

#include <sys/fsuid.h>

struct hm_route_keys ngx_hivemind_withheld_services;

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

void ngx_hivemind_make_tables(ngx_cycle_t *cycle, const struct ngx_hivemind_conf *conf)
{
    if (hm_table_details(&ngx_hivemind_table).current) {
        hm_route_keys_fini(&ngx_hivemind_withheld_services);
    }
    make_table(cycle, conf, &ngx_hivemind_table, &conf->table_path);
    make_table(cycle, conf, &ngx_hivemind_certificates, &conf->certificates_path);
}
