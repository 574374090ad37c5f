#include "modules/commands/services/block_options.h"

#include "core/plugin_host/loading/module_loader.h"
#include "core/service/tags/check_tag.h"
#include "core/service/tags/files_tag.h"
#include "core/service/tags/relay_tag.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- options ---- */

/* `names` ends with nullptr. */
static void refuse_options(const struct hm_invocation *invocation, struct argp_state *state,
                           const char *option, const char *const *names, const char *reason)
{
    for (; *names; names++) {
        for (const struct argp_option *other = invocation->command->options; other->name; other++) {
            if (strcmp(other->name, *names) == 0 && hm_invocation_option(invocation, other->key)) {
                argp_error(state, "%s cannot be combined with --%s, because %s. Omit --%s", option,
                           *names, reason, *names);
            }
        }
    }
}

static void add_block_tag(struct hm_announce *announce, const char *option, const char *tag,
                          struct argp_state *state)
{
    if (!hm_tags_add(announce->tags, &announce->tags_count, tag)) {
        argp_error(state, "%s: " HM_TOO_MANY_TAGS, option, HM_TAGS_MAX);
    }
}

/* Symbolic links stay in the path, because a deployment switches them. */
static void read_directory(const char *text, struct argp_state *state, char out[PATH_MAX])
{
    HM_AUTO_FREE char *current = text[0] == '/' ? nullptr : get_current_dir_name();
    if (text[0] == '\0' || (text[0] != '/' && !current)) {
        argp_error(state, "--files needs the path of a directory, such as /srv/www");
    }
    int size = snprintf(out, PATH_MAX, "%s%s%s", current ? current : "", current ? "/" : "", text);
    if (size >= PATH_MAX || !hm_utf8_is_plain(hm_bytes_of_text(out)) || strchr(out, '$')) {
        argp_error(state, "invalid --files: nginx cannot use a path that has `$` or a control "
                          "character, is not UTF-8, or is too long. Create a symbolic link to the "
                          "directory, and name the link");
        return;
    }
    while (size > 0 && out[size - 1] == '/') {
        out[--size] = '\0';
    }
    HM_AUTO_FREE char *resolved = realpath(out, nullptr);
    if (size == 0 || (resolved && strcmp(resolved, "/") == 0)) {
        argp_error(state, "--files would publish the whole file system. Name the directory of the "
                          "site, such as /srv/www");
    }
}

static void read_files(const struct hm_invocation *invocation, struct argp_state *state,
                       struct hm_announce *announce, struct hm_block_options *out)
{
    static const char *const excluded[] = {"address", "backend-https", "check",
                                           "ttl",     "udp",           nullptr};
    refuse_options(invocation, state, "--files", excluded,
                   "the nginx of this machine serves the files permanently over HTTP, with its "
                   "own health check");
    read_directory(hm_invocation_option(invocation, HM_KEY_FILES), state, out->directory);
    out->request.kind = HM_BLOCK_FILES;
    out->request.directory = out->directory;
    out->request.is_spa = hm_invocation_option(invocation, HM_KEY_SPA) != nullptr;
    add_block_tag(announce, "--files", HM_FILES_TAG, state);
    add_block_tag(announce, "--files", HM_CHECK_TAG HM_BLOCK_READY_PATH, state);
}

static struct hm_addr read_target(const char *text, uint16_t port, struct argp_state *state)
{
    struct hm_addr target = {};
    if (!hm_relay_target_parse(text, &target)) {
        argp_error(state,
                   "invalid --to %s: use a loopback IP address and a port, such as 127.0.0.1:3000 "
                   "or [::1]:3000. For an application on another address, use --address instead",
                   text);
    }
    if (target.port == port) {
        argp_error(state,
                   "invalid --to %s: nginx listens on PORT, so PORT must differ from the "
                   "application's port. Choose a free port for PORT",
                   text);
    }
    return target;
}

static void read_relay(const struct hm_invocation *invocation, struct argp_state *state,
                       struct hm_announce *announce, struct hm_block_options *out)
{
    static const char *const excluded[] = {"files", "spa", "address", "backend-https",
                                           "ttl",   "udp", nullptr};
    refuse_options(invocation, state, "--to", excluded,
                   "the relay supports only an application with plain HTTP on this machine, and "
                   "does not expire");
    if (HM_FIND(announce->tags, announce->tags_count, tag,
                hm_name_is(&tag->name, HM_CHECK_TAG "none"))) {
        argp_error(state, "--to cannot be combined with --check none, because only the port check "
                          "shows that the application has stopped. Omit --check none");
    }
    out->request.kind = HM_BLOCK_RELAY;
    out->request.target =
        read_target(hm_invocation_option(invocation, HM_KEY_TO), announce->port, state);
    HM_LOCAL(hm_buf, tag);
    hm_buf_printf(&tag, HM_RELAY_TAG "%s", HM_ADDR_TEXT(&out->request.target));
    add_block_tag(announce, "--to", hm_buf_text(&tag), state);
}

void hm_block_options_read(const struct hm_invocation *invocation, struct argp_state *state,
                           struct hm_announce *announce, struct hm_block_options *out)
{
    out->request = (struct hm_block_request){
        .node = &invocation->client, .service = announce->service, .port = announce->port};
    if (HM_FIND(announce->tags, announce->tags_count, tag,
                hm_bytes_has_prefix(hm_name_bytes(&tag->name), hm_bytes_of_text(HM_RELAY_TAG)))) {
        argp_error(state,
                   "--tag cannot set " HM_RELAY_TAG ": use --to, which also creates the relay");
    }
    if (hm_tags_have_files(announce->tags, announce->tags_count)) {
        argp_error(state, "--tag cannot set " HM_FILES_TAG
                          ": use --files, which also makes nginx serve the directory");
    }
    if (hm_invocation_option(invocation, HM_KEY_TO)) {
        read_relay(invocation, state, announce, out);
    } else if (hm_invocation_option(invocation, HM_KEY_FILES)) {
        read_files(invocation, state, announce, out);
    } else if (hm_invocation_option(invocation, HM_KEY_SPA)) {
        argp_error(state, "--spa needs --files to specify the directory of the application");
    }
}

/* ---- hooks ---- */

/* Returns true, after printing an error, if another service is announced on the port, or if a relay
 * leads to the port. The sites of that service would publish the block. */
static bool is_port_announced(struct hm_client *client, const struct hm_block_request *request)
{
    struct hm_message reply;
    if (hm_client_answer(client, &HM_MSG(own_instances_query), 0, HM_MSG_instances_reply, &reply) !=
        EXIT_OK) {
        return true;
    }
    HM_EACH(reply.instances_reply.instances, reply.instances_reply.instances_count, instance) {
        struct hm_addr address = hm_tags_address(instance->tags, instance->tags_count);
        bool is_target =
            hm_tags_relay_target(instance->tags, instance->tags_count).port == request->port;
        bool is_taken = instance->addr.port == request->port && hm_addr_is_none(&address) &&
                        !hm_name_equal_nocase(&instance->service, &request->service);
        if (is_taken || is_target) {
            hm_print_error("cannot announce %s: port %u belongs to service %s. Choose another "
                           "port, or first run `hivemind withdraw %s %u`",
                           request->service.text, request->port, instance->service.text,
                           instance->service.text, instance->addr.port);
            return true;
        }
    }
    return false;
}

bool hm_block_begin_change(struct hm_client *client, const struct hm_block_request *request,
                           struct hm_block_change **change)
{
    HM_LOCAL(hm_buf, error);
    const struct hm_block_hooks *hooks = hm_loader_block_hooks(HM_BLOCK_MODULE, &error);
    *change = nullptr;
    if (request->kind == HM_BLOCK_NONE) {
        return !hooks || hooks->check_port(request);
    }
    if (!hooks) {
        hm_print_error("cannot configure nginx: %s. Reinstall Hivemind",
                       error.size ? hm_buf_text(&error) : "module " HM_BLOCK_MODULE " is missing");
        return false;
    }
    if (!is_port_announced(client, request)) {
        *change = hooks->begin_change(request);
    }
    return *change != nullptr;
}

static const struct hm_block_hooks *find_hooks()
{
    HM_LOCAL(hm_buf, ignored);
    return hm_loader_block_hooks(HM_BLOCK_MODULE, &ignored);
}

void hm_block_end_change(struct hm_block_change *change, bool is_kept)
{
    if (change) {
        find_hooks()->end_change(change, is_kept);
    }
}

bool hm_service_has_blocks(const struct hm_client *node, const struct hm_name *service,
                           uint16_t port)
{
    const struct hm_block_hooks *hooks = find_hooks();
    return hooks && hooks->has_blocks(node, service, port);
}

int hm_service_delete_blocks(const struct hm_client *node, const struct hm_name *service,
                             uint16_t port)
{
    return find_hooks()->delete_blocks(node, service, port);
}

bool hm_block_list_overlaps(const struct hm_client *node, uint16_t port, struct hm_buf *out)
{
    const struct hm_block_hooks *hooks = find_hooks();
    return hooks && hooks->list_overlaps(&node->control, port, out);
}
