#include "modules/roles/http/settings.h"

#include "core/base/ids.h"
#include "modules/roles/http/server/extension.h"

static const struct hm_conf_key keys[] = {
    {"listen", HM_CONF_ADDRESS, .listen_port = HM_HTTP_PORT,
     .fallback = "127.0.0.1:" HM_AS_TEXT(HM_HTTP_PORT),
     .help = "listen address of the HTTP API and web UI; the default port is 8610. A non-loopback "
             "address requires `tokens`. For TLS, use nginx as a reverse proxy"},
    {"tokens", HM_CONF_PATH, .is_secret_file = true, .live = true,
     .absent = "read-only access without authentication, except to store rows",
     .help =
         "file with one line `TOKEN PERMISSION [SCOPE..]` per client; PERMISSION is read, "
         "announce, write or admin. The file must be owned by the node's user and have mode 0600"},
    {HM_HTTP_EXTENSION, HM_CONF_FLAG, .fallback = "no",
     .help = "also serve the Consul-compatible API; see `hivemind help consul`"},
};
const struct hm_conf_schema hm_http_schema = {keys, HM_COUNT(keys), "The HTTP API of this node."};

void hm_http_settings_check(const struct hm_conf_node *section, const struct hm_conf_node *,
                            struct hm_conf_errors *errors)
{
    const struct hm_conf_node *tokens = section ? hm_conf_get(section, "tokens") : NULL;
    struct hm_addr listen =
        section ? hm_conf_address(section, "listen", HM_HTTP_PORT) : (struct hm_addr){0};
    if (tokens && tokens->text) {
        HM_LOCAL(hm_buf, why);
        struct hm_conf_remedy remedy = {0};
        struct hm_http_permissions *permissions =
            hm_http_permissions_load(tokens->text, &remedy, &why);
        if (!permissions) {
            hm_conf_error(errors, &tokens->origin, "tokens: %.*s", HM_TEXT(why));
            hm_conf_errors_set_remedy(errors, remedy);
        }
        hm_http_permissions_free(permissions);
    } else if (section && !tokens && !hm_addr_is_none(&listen) && !hm_addr_is_loopback(&listen)) {
        hm_conf_error(
            errors, &hm_conf_get(section, "listen")->origin,
            "listen: a non-loopback address would expose the cluster state without authentication; "
            "configure a token file in `tokens`, or listen on 127.0.0.1 behind a reverse proxy");
    }
}

enum hm_status hm_http_settings_read(struct hm_http_settings *settings,
                                     const struct hm_conf_node *section, struct hm_buf *error)
{
    const char *tokens = section ? hm_conf_text(section, "tokens") : NULL;
    struct hm_addr fallback = {.family = 4, .ip = {127, 0, 0, 1}, .port = HM_HTTP_PORT};
    settings->listen = section ? hm_conf_address(section, "listen", HM_HTTP_PORT) : fallback;
    settings->permissions = tokens ? hm_http_permissions_load(tokens, NULL, error) : NULL;
    return tokens && !settings->permissions ? HM_BAD_CONFIG : HM_OK;
}
