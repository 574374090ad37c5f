#include "core/node/request_table.h"

#define ALL_SENDERS (HM_SENT_BY_MEMBER | HM_SENT_BY_PEER | HM_SENT_BY_OTHER_CLUSTER)

const struct hm_request_type *hm_request_table_find(const struct hm_module *module, uint32_t number)
{
    for (const struct hm_request_type *type = module->requests; type && type->name; type++) {
        if (type->number == number) {
            return type;
        }
    }
    return NULL;
}

/* Returns a description of what is wrong with a row, or NULL if the row is valid. */
static const char *find_defect(const struct hm_module *module, const struct hm_request_type *type)
{
    if (type->senders == 0 || type->senders & ~(uint32_t)ALL_SENDERS) {
        return "set `senders` to a combination of HM_SENT_BY_* flags";
    }
    if (type->access != HM_ACCESS_ANY && type->access != HM_ACCESS_COMMAND) {
        return "set `access` to HM_ACCESS_ANY or HM_ACCESS_COMMAND";
    }
    if (type->access == HM_ACCESS_COMMAND && type->senders & HM_SENT_BY_OTHER_CLUSTER) {
        return "another cluster has no roles in this cluster, so HM_ACCESS_COMMAND cannot restrict "
               "it; use separate requests";
    }
    if (hm_request_table_find(module, type->number) != type) {
        return "an earlier row has the same number";
    }
    return NULL;
}

enum hm_status hm_request_table_check(const struct hm_module *module, struct hm_buf *error)
{
    if (!module->requests != !module->role_request) {
        hm_buf_printf(
            error,
            "module %s is invalid: it must define both .requests and .role_request, or neither",
            module->name);
        return HM_BAD_CONFIG;
    }
    for (const struct hm_request_type *type = module->requests; type && type->name; type++) {
        const char *defect = find_defect(module, type);
        if (defect) {
            hm_buf_printf(error, "module %s has an invalid row for request '%s' (%u): %s",
                          module->name, type->name, type->number, defect);
            return HM_BAD_CONFIG;
        }
    }
    return HM_OK;
}
