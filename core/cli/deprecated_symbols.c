/* Exports the functions of hivemind/deprecated.h to plugins that use the names of release 1.0. */
#include <hivemind/base.h>
#include <hivemind/json.h>
#include <hivemind/module.h>

bool hm_bytes_begin(struct hm_bytes bytes, struct hm_bytes prefix)
{
    return hm_bytes_has_prefix(bytes, prefix);
}

const char *hm_text_closer(const char *word, const char *best, const char *candidate)
{
    return hm_text_best_match(word, best, candidate);
}

void hm_json_append_shown(const json_t *json, size_t flags, struct hm_buf *out)
{
    hm_json_append_escaped(json, flags, out);
}

bool hm_module_reaches(const struct hm_module_ctx *ctx, const struct hm_addr *addr)
{
    return hm_module_is_reachable(ctx, addr);
}

bool hm_module_may_command(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    return hm_module_authorize_command(ctx, request);
}
