#include "modules/roles/http/routes/site_certificates.h"

#include "modules/roles/http/routes/severity.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/json.h>

#include <string.h>

json_t *hm_site_certificates_read(struct hm_bytes reply)
{
    json_auto_t *list = json_loadb((const char *)reply.data, reply.size, 0, nullptr);
    if (!json_is_array(list)) {
        return nullptr;
    }
    json_t *index = json_object();
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *entry = json_array_get(list, i);
        const char *site = hm_json_text_at(entry, "site");
        if (!json_object_get(index, site)) { /* a certificate precedes the order that renews it */
            json_object_set(index, site, entry);
        }
    }
    return index;
}

static json_int_t read_end_s(const json_t *entry)
{
    return json_integer_value(json_object_get(entry, "ends"));
}

/* A wildcard covers one label, and replaces a certificate that is missing or has expired. */
static const json_t *choose_entry(const json_t *index, struct hm_bytes site, json_int_t now_s)
{
    HM_LOCAL(hm_buf, name);
    HM_LOCAL(hm_buf, wildcard);
    hm_buf_set(&name, site);
    hm_buf_printf(&wildcard, "*%s", strchrnul(hm_buf_text(&name), '.'));
    const json_t *own = json_object_get(index, hm_buf_text(&name));
    const json_t *shared = json_object_get(index, hm_buf_text(&wildcard));
    bool is_replaced = read_end_s(own) <= now_s && read_end_s(shared) > now_s;
    return own && !is_replaced ? own : shared;
}

static json_t *make_description(enum hm_severity severity, const char *state, const char *detail,
                                json_int_t end_s)
{
    return json_pack("{s:s, s:s, s:s, s:I}", "severity", hm_severity_name(severity), "state", state,
                     "detail", detail, "ends", end_s);
}

/* Describes a valid certificate of a private CA. */
static json_t *describe_private(const json_t *entry, const json_t *root)
{
    enum hm_severity severity = HM_SEVERITY_WARNING;
    const char *detail = "";
    if (*hm_json_text_at(entry, "fix")) {
        detail = hm_json_text_at(entry, "state");
    } else if (json_is_true(json_object_get(root, "exposed"))) {
        detail = "a revoked machine has the key of the private CA; see `hivemind help private-ca`";
    } else {
        severity = HM_SEVERITY_OK;
    }
    json_t *description = make_description(severity, "valid", detail, read_end_s(entry));
    json_object_set_new(description, "root",
                        json_pack("{s:s, s:s}", "fingerprint", hm_json_text_at(root, "fingerprint"),
                                  "path", HM_PRIVATE_ROOT_PATH));
    return description;
}

json_t *hm_site_certificates_describe(const json_t *index, struct hm_bytes site, uint64_t now_ms)
{
    if (!index) {
        return make_description(HM_SEVERITY_WARNING, "unknown", "", 0);
    }
    const json_int_t now_s = (json_int_t)(now_ms / 1000);
    const json_t *entry = choose_entry(index, site, now_s);
    if (!entry) {
        return json_null();
    }
    const json_int_t end_s = read_end_s(entry);
    const char *detail = hm_json_text_at(entry, "state");
    bool needs_fix = *hm_json_text_at(entry, "fix") != '\0';
    if (end_s == 0) {
        return make_description(needs_fix ? HM_SEVERITY_WARNING : HM_SEVERITY_INFO, "pending",
                                detail, 0);
    }
    if (end_s <= now_s) {
        return make_description(HM_SEVERITY_CRITICAL, "expired", "", end_s);
    }
    const json_t *root = json_object_get(entry, HM_CERTIFICATE_KEY_ROOT);
    if (root) {
        return describe_private(entry, root);
    }
    return make_description(needs_fix ? HM_SEVERITY_WARNING : HM_SEVERITY_OK, "valid",
                            needs_fix ? detail : "", end_s);
}
