#include "core/service/tags/lost_check.h"

#include "core/base/utf8.h"
#include "core/base/words.h"
#include "core/service/tags/files_tag.h"
#include "core/service/tags/relay_tag.h"
#include "core/service/tags/ttl_tag.h"

#include <string.h>

#define WEIGHT_UNIT 100u /* the wire value of --weight 1, which is the default */

static bool has_tag(const struct hm_service *service, bool (*matches)(const char *tag))
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(service->tags, service->tags_count, &at, tag);) {
        if (matches(tag)) {
            return true;
        }
    }
    return false;
}

static bool is_check(const char *tag)
{
    struct hm_check_tag check;
    return hm_check_tag_read(tag, &check) && check.kind != HM_CHECK_NONE;
}

static bool is_lost_check(const char *tag)
{
    return strcmp(tag, HM_LOST_CHECK_TAG) == 0;
}

bool hm_lost_check_is_marker(const char *tag)
{
    return is_lost_check(tag) || strcmp(tag, HM_CONFIGURED_CHECK_TAG) == 0;
}

bool hm_service_has_tag_check(const struct hm_service *service)
{
    return has_tag(service, is_check);
}

bool hm_service_has_lost_check(const struct hm_service *service)
{
    return has_tag(service, is_lost_check);
}

bool hm_service_has_unreplicated_check(const struct hm_service *service)
{
    /* A host also sets `checked` while the default check finds the port closed. A check from a
     * configuration file never has that result. */
    bool has_explicit_check = service->checked && service->health != HM_HEALTH_CLOSED;
    return has_tag(service, hm_lost_check_is_marker) ||
           (has_explicit_check && !hm_service_has_tag_check(service));
}

static bool is_set_by_block(const char *tag)
{
    return strcmp(tag, HM_FILES_TAG) == 0 || strcmp(tag, HM_RELAY_TAG HM_RELAY_TO_SOCKET) == 0 ||
           strcmp(tag, HM_CHECK_TAG HM_BLOCK_READY_PATH) == 0;
}

void hm_service_write_announce_command(const struct hm_service *service, struct hm_buf *out)
{
    char text[HM_TAG_BYTES_MAX + 1];
    size_t start = out->size;
    hm_buf_append_text(out, "hivemind announce ");
    hm_text_put_word(out, service->name.text);
    hm_buf_printf(out, " %u", service->port);
    if (hm_service_has_unreplicated_check(service)) {
        hm_buf_append_text(out, " --check CHECK");
    }
    if (service->weight / WEIGHT_UNIT > 1) {
        hm_buf_printf(out, " --weight=%u", service->weight / WEIGHT_UNIT);
    }
    HM_EACH(service->vhosts, service->vhosts_count, vhost) {
        (void)hm_text_copy(vhost->name, text, sizeof text);
        hm_buf_append_text(out, " --vhost=");
        hm_text_put_word(out, text);
    }
    struct hm_service plain = *service;
    uint32_t ttl_s = hm_ttl_tag_remove(&plain);
    if (ttl_s) {
        hm_buf_printf(out, " --ttl=%us", ttl_s);
    }
    const bool has_files = hm_tags_have_files(plain.tags, plain.tags_count);
    const bool has_socket =
        strcmp(hm_tags_relay_text(plain.tags, plain.tags_count), HM_RELAY_TO_SOCKET) == 0;
    /* A check stays a tag, because --check would treat a program's path as a command. */
    for (uint32_t at = 0; hm_tags_next(plain.tags, plain.tags_count, &at, text);) {
        if (hm_lost_check_is_marker(text) || ((has_files || has_socket) && is_set_by_block(text))) {
            continue;
        }
        const bool is_relay = strncmp(text, HM_RELAY_TAG, strlen(HM_RELAY_TAG)) == 0;
        hm_buf_append_text(out, is_relay ? " --to=" : " --tag=");
        hm_text_put_word(out, is_relay ? text + strlen(HM_RELAY_TAG) : text);
    }
    /* Only the instance's machine has the paths, and the further options of a directory. */
    if (has_files) {
        hm_buf_append_text(out, " --files DIR  # replace DIR with the directory, and add any "
                                "--spa, --php or --hide");
    } else if (has_socket) {
        hm_buf_append_text(out, " --to unix:PATH  # replace PATH with the socket");
    }
    hm_utf8_make_plain(out->data + start, out->size - start);
}
