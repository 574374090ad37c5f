/* Local configuration: the parts of an nginx configuration that exist only as files on its machine,
 * and that every nginx instance needs. These are the `stream` servers for cluster services, the
 * files in the include directory of the generated server, and the servers that use the snippet.
 *
 * Each nginx node publishes a list of these items in the record with its lower-case name, so that
 * `doctor` can compare the nodes, and `token create --like` can list the items of a lost machine.
 * The value has one line for each item: DESCRIPTION, FILE and a checksum, separated by tabs. The
 * contents of the files are not published. A node without any line has no record. */
#pragma once

#include <hivemind/records.h>

#define HM_LOCAL_CONFIG_SCOPE "nginx.local_config"
/* Maximum size of a node's items; further items are not published. */
#define HM_LOCAL_CONFIG_BYTES_MAX 16384u

/* The request to role nginx that compares the nodes, numbered apart from the requests about
 * certificates. Returns a JSON list. Each entry has the `node` that differs, the `item` with its
 * `file` on the `other` node, `missing` (false: the content differs) and `serves_sites`. */
#define HM_NGINX_REQUEST_DIFFERENCES 32u

/* Below nginx's configuration directory. */
#define HM_NGINX_INCLUDE_DIRECTORY "/hivemind.d/"
#define HM_NGINX_SNIPPET           "/snippets/hivemind-site.conf"

/* The internal location that sends the checks of logins. */
#define HM_NGINX_LOGIN_LOCATION "/.hivemind/login"
/* The first line of a node's record may be "no-login-location FILE:LINE", for a server of the sites
 * without that location. The line has no tabs, and so is no item. */
#define HM_LOCAL_CONFIG_NO_LOGIN "no-login-location"
/* Nor is a line "service-upstream SERVICE FILE:LINE", for each upstream with `service=`. SERVICE is
 * HM_LOCAL_CONFIG_ANY_SERVICE if the value has a variable, or if further lines do not fit. */
#define HM_LOCAL_CONFIG_SERVICE_UPSTREAM "service-upstream"
#define HM_LOCAL_CONFIG_ANY_SERVICE      "*"

/* Begins the regular expression for a zone in the generated `server_name` directive. */
#define HM_NGINX_ZONE_PATTERN "(^|\\.)\\K"

struct hm_local_item {
    struct hm_bytes description; /* identifies the item on all nodes */
    struct hm_bytes file;
    struct hm_bytes checksum;
};

/* Consumes the next valid line of an untrusted record value. The fields point into the value, and
 * are UTF-8 without control characters. Returns false at the end. */
static inline bool hm_local_config_next(struct hm_bytes *rest, struct hm_local_item *out)
{
    struct hm_bytes *const fields[] = {&out->description, &out->file, &out->checksum};
    struct hm_bytes line;
    bool is_valid = false;
    while (!is_valid && hm_text_line(rest, &line)) {
        size_t at = 0;
        is_valid = true;
        for (size_t i = 0; i < HM_COUNT(fields) && is_valid; i++) {
            size_t start = at;
            while (at < line.size && line.data[at] != '\t') {
                at++;
            }
            *fields[i] = (struct hm_bytes){line.data + start, at - start};
            is_valid = at > start && hm_utf8_is_plain(*fields[i]);
            at += at < line.size;
        }
    }
    return is_valid;
}
