#include "modules/commands/setup/backup/machine_archive.h"

#include "core/base/hash.h"
#include "core/plugin_host/loading/installation.h"
#include "modules/commands/setup/backup/tar_reader.h"

#include <sodium.h>
#include <string.h>
#include <sys/stat.h>

#define MAGIC "HMMACHIN"

constexpr uint8_t FORMAT = 1;
constexpr size_t NONCE_BYTES = crypto_aead_xchacha20poly1305_ietf_NPUBBYTES;
constexpr size_t TAG_BYTES = crypto_aead_xchacha20poly1305_ietf_ABYTES;
constexpr size_t PATH_BYTES_MAX = 1024;
constexpr size_t COMPONENT_BYTES_MAX = 240;

static_assert(HM_KEY_BYTES == crypto_aead_xchacha20poly1305_ietf_KEYBYTES);

/* ---- paths ---- */

bool hm_machine_path_is_valid(struct hm_bytes path)
{
    if (path.size == 0 || path.size > PATH_BYTES_MAX || path.data[0] != '/' ||
        !hm_utf8_is_plain(path)) {
        return false;
    }
    for (size_t start = 1; start <= path.size;) {
        const uint8_t *slash = memchr(path.data + start, '/', path.size - start);
        const size_t end = slash ? (size_t)(slash - path.data) : path.size;
        const struct hm_bytes component = {path.data + start, end - start};
        if (component.size == 0 || component.size > COMPONENT_BYTES_MAX ||
            hm_text_is(component, ".") || hm_text_is(component, "..")) {
            return false;
        }
        start = end + 1;
    }
    return true;
}

bool hm_machine_path_is_key(const char *path)
{
    return hm_bytes_has_prefix(hm_bytes_of_text(path),
                               hm_bytes_of_text(HM_SETUP_DIRECTORY "/cluster.key"));
}

/* Returns the part of `path` below `directory`, or nullptr if the path is elsewhere. */
static const char *find_below(const char *path, struct hm_bytes directory)
{
    if (!path || !hm_bytes_has_prefix(hm_bytes_of_text(path), directory)) {
        return nullptr;
    }
    const char *rest = path + directory.size;
    if (*rest == '/') {
        return rest + 1;
    }
    return *rest ? nullptr : rest;
}

/* Sets the area and the relative path. Returns false if the member is outside of all areas. */
static bool assign_area(struct hm_machine_member *member, struct hm_bytes nginx_directory)
{
    const char *in_nginx = find_below(member->path, nginx_directory);
    const char *const relative[] = {
        [HM_MACHINE_CONFIGURATION] = find_below(member->path, hm_bytes_of_text(HM_SETUP_DIRECTORY)),
        [HM_MACHINE_NGINX_INCLUDES] = find_below(in_nginx, hm_bytes_of_text("hivemind.d")),
        [HM_MACHINE_NGINX] = in_nginx,
        [HM_MACHINE_UNITS] = find_below(member->path, hm_bytes_of_text("/etc/systemd/system")),
    };
    for (size_t area = 0; area < HM_COUNT(relative); area++) {
        if (relative[area]) {
            member->area = (enum hm_machine_area)area;
            member->relative = relative[area];
            return (*member->relative || member->is_directory) &&
                   !hm_machine_path_is_key(member->path);
        }
    }
    return false;
}

/* ---- members ---- */

static int compare_paths(const void *left, const void *right)
{
    return strcmp(((const struct hm_machine_member *)left)->path,
                  ((const struct hm_machine_member *)right)->path);
}

static struct hm_machine_member *find_path(const struct hm_machine_archive *archive,
                                           struct hm_bytes path)
{
    struct hm_machine_member *members = archive->members;
    const size_t index = HM_SEARCH(archive->member_count, at,
                                   hm_bytes_compare(hm_bytes_of_text(members[at].path), path) < 0);
    const bool is_found = index < archive->member_count && hm_text_is(path, members[index].path);
    return is_found ? &members[index] : nullptr;
}

static const char *copy_text(struct hm_machine_archive *archive, struct hm_bytes text)
{
    return (const char *)hm_arena_copy(&archive->arena, text).data;
}

static bool add_member(struct hm_machine_archive *archive, const struct hm_tar_member *entry,
                       struct hm_buf *cause)
{
    HM_LOCAL(hm_buf, path);
    hm_put_u8(&path, '/');
    hm_buf_append(&path, entry->name.data, entry->name.size);
    if (!hm_machine_path_is_valid(hm_buf_view(&path))) {
        hm_buf_append_text(cause, "a member has an invalid name");
        return false;
    }
    struct hm_machine_member member = {.path = copy_text(archive, hm_buf_view(&path)),
                                       .user = copy_text(archive, entry->user),
                                       .group = copy_text(archive, entry->group),
                                       .content = entry->content,
                                       .mode = entry->mode,
                                       .is_directory = entry->is_directory};
    if (!assign_area(&member, archive->payload.nginx_directory)) {
        hm_buf_printf(cause, "%s does not belong in a backup", member.path);
        return false;
    }
    if (member.content.size > HM_MACHINE_MEMBER_BYTES_MAX) {
        hm_buf_printf(cause, "%s is larger than %zu MiB", member.path,
                      HM_MACHINE_MEMBER_BYTES_MAX >> 20);
        return false;
    }
    if (archive->member_count == HM_MACHINE_MEMBERS_MAX) {
        hm_buf_append_text(cause, "the archive has too many members");
        return false;
    }
    HM_APPEND(archive->members, archive->member_count) = member;
    return true;
}

static bool is_below_file(const struct hm_machine_archive *archive, const char *path)
{
    for (const char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        const struct hm_machine_member *parent =
            find_path(archive, (struct hm_bytes){(const uint8_t *)path, (size_t)(slash - path)});
        if (parent && !parent->is_directory) {
            return true;
        }
    }
    return false;
}

static bool read_members(struct hm_machine_archive *archive, struct hm_buf *cause)
{
    struct hm_reader rest = hm_reader_of(archive->payload.tar);
    struct hm_tar_member entry;
    const char *tar_cause = nullptr;
    while (hm_tar_read_member(&rest, &entry, &tar_cause) == HM_OK) {
        if (!add_member(archive, &entry, cause)) {
            return false;
        }
    }
    if (tar_cause) {
        hm_buf_append_text(cause, tar_cause);
        return false;
    }
    HM_SORT(archive->members, archive->member_count, compare_paths);
    HM_EACH(archive->members, archive->member_count, member) {
        const bool is_repeated =
            member > archive->members && compare_paths(member - 1, member) == 0;
        if (is_repeated || is_below_file(archive, member->path)) {
            hm_buf_printf(cause, "%s conflicts with another member", member->path);
            return false;
        }
    }
    return true;
}

/* The copy of a link's target lacks the directory that has protected the target. */
static void restrict_mode(struct hm_machine_member *member, const char *group)
{
    const unsigned of_others = member->mode & S_IRWXO;
    member->mode &= S_IRWXU | S_IRWXG;
    if (!*group) {
        member->mode &= S_IRWXU;
    } else if (strcmp(group, member->group) != 0) {
        member->mode = (uint16_t)((member->mode & S_IRWXU) | of_others << 3);
        member->group = group;
    }
}

static bool read_links(struct hm_machine_archive *archive, struct hm_buf *cause)
{
    HM_EACH(archive->payload.links, archive->payload.links_count, link) {
        struct hm_machine_member *member = find_path(archive, link->path);
        if (!hm_utf8_is_plain(link->target)) {
            hm_buf_append_text(cause, "a link has an invalid target");
            return false;
        }
        if (!member) { /* the link was deleted during the backup */
            continue;
        }
        member->link_target = copy_text(archive, link->target);
        if (link->is_private) {
            restrict_mode(member, copy_text(archive, link->group));
        }
    }
    return true;
}

const struct hm_machine_member *hm_machine_archive_find(const struct hm_machine_archive *archive,
                                                        enum hm_machine_area area,
                                                        const char *relative)
{
    return HM_FIND(archive->members, archive->member_count, member,
                   member->area == area && strcmp(member->relative, relative) == 0);
}

bool hm_machine_archive_has_role(const struct hm_machine_archive *archive, const char *role)
{
    return HM_FIND(archive->header.roles, archive->header.roles_count, one, hm_name_is(one, role));
}

/* ---- the file ---- */

static void derive_key(const struct hm_key *key, uint8_t out[HM_KEY_BYTES])
{
    hm_key_derive(key, hm_bytes_of_text("backup of machine"), out);
}

void hm_machine_archive_seal(struct hm_machine_header header,
                             const struct hm_machine_payload *payload, const struct hm_key *key,
                             struct hm_buf *out)
{
    HM_LOCAL(hm_buf, plain);
    uint8_t nonce[NONCE_BYTES];
    uint8_t seal_key[HM_KEY_BYTES];
    const size_t start = out->size;
    hm_machine_payload_encode(payload, &plain);
    randombytes_buf(nonce, sizeof nonce);
    header.key = hm_key_id(key);
    header.nonce = (struct hm_bytes){nonce, sizeof nonce};
    header.sealed_bytes = plain.size + TAG_BYTES;
    hm_buf_append_text(out, MAGIC);
    hm_put_u8(out, FORMAT);
    hm_machine_header_encode(&header, out);

    const size_t prefix_size = out->size - start;
    uint8_t *sealed = hm_buf_extend(out, plain.size + TAG_BYTES);
    derive_key(key, seal_key);
    crypto_aead_xchacha20poly1305_ietf_encrypt(sealed, nullptr, plain.data, plain.size,
                                               out->data + start, prefix_size, nullptr, nonce,
                                               seal_key);
    hm_wipe(seal_key, sizeof seal_key);
    hm_wipe(plain.data, plain.size);
    hm_put_u32(out, hm_crc32c(0, (struct hm_bytes){out->data + start, out->size - start}));
}

static enum hm_status report_damage(struct hm_buf *cause, const char *text)
{
    hm_buf_append_text(cause, text);
    return HM_DAMAGED;
}

static bool is_valid_header(const struct hm_machine_header *header)
{
    return header->nonce.size == NONCE_BYTES && header->sealed_bytes > TAG_BYTES &&
           hm_name_is_label(&header->name);
}

enum hm_status hm_machine_archive_read_header(struct hm_bytes file,
                                              struct hm_machine_archive *archive,
                                              struct hm_buf *cause)
{
    struct hm_reader in = hm_reader_of(file);
    if (file.size > HM_MACHINE_BYTES_MAX) {
        return report_damage(cause, "the file is too large");
    }
    const bool has_magic = hm_text_is(hm_get_bytes(&in, strlen(MAGIC)), MAGIC);
    const uint8_t format = hm_get_u8(&in);
    if (in.bad) {
        return report_damage(cause, "the file is truncated");
    }
    if (!has_magic) {
        return report_damage(cause, "the file is not the archive of a machine");
    }
    if (format != FORMAT) {
        hm_buf_printf(cause, "the file has format %u, so it is damaged or from a later release",
                      format);
        return HM_WRONG_FEATURE;
    }
    hm_codec_get_machine_header(&in, &archive->arena, &archive->header);
    if (in.bad || !is_valid_header(&archive->header)) {
        return report_damage(cause, "the header is damaged or truncated");
    }
    archive->prefix = (struct hm_bytes){file.data, (size_t)(in.at - file.data)};
    archive->sealed = hm_get_bytes(&in, (size_t)hm_min(archive->header.sealed_bytes, file.size));
    const uint32_t checksum = hm_get_u32(&in);
    if (in.bad) {
        return report_damage(cause, "the file is truncated");
    }
    if (!hm_wire_is_read(&in) ||
        checksum != hm_crc32c(0, (struct hm_bytes){file.data, file.size - sizeof checksum})) {
        return report_damage(cause, "the file is damaged (wrong checksum)");
    }
    return HM_OK;
}

static bool decrypt_payload(struct hm_machine_archive *archive, const struct hm_key *key)
{
    uint8_t seal_key[HM_KEY_BYTES];
    uint8_t *plain = hm_buf_extend(&archive->plain, archive->sealed.size - TAG_BYTES);
    derive_key(key, seal_key);
    const int result = crypto_aead_xchacha20poly1305_ietf_decrypt(
        plain, nullptr, nullptr, archive->sealed.data, archive->sealed.size, archive->prefix.data,
        archive->prefix.size, archive->header.nonce.data, seal_key);
    hm_wipe(seal_key, sizeof seal_key);
    return result == 0;
}

enum hm_status hm_machine_archive_open(struct hm_machine_archive *archive, const struct hm_key *key,
                                       struct hm_buf *cause)
{
    HM_AUTO(hm_key_wipe) struct hm_key chosen = *key;
    if (hm_key_id(key) != archive->header.key &&
        (!hm_key_second(key, &chosen) || hm_key_id(&chosen) != archive->header.key)) {
        hm_buf_printf(cause, "the file is encrypted with cluster key %08x, not with key %08x",
                      archive->header.key, hm_key_id(key));
        return HM_UNSEALED;
    }
    if (!decrypt_payload(archive, &chosen)) {
        return report_damage(cause, "the file was modified after the backup");
    }
    if (!hm_machine_payload_decode(hm_buf_view(&archive->plain), &archive->arena,
                                   &archive->payload) ||
        !hm_machine_path_is_valid(archive->payload.nginx_directory)) {
        return report_damage(cause, "the description of the machine is invalid");
    }
    if (!read_members(archive, cause) || !read_links(archive, cause)) {
        archive->member_count = 0;
        return HM_DAMAGED;
    }
    return HM_OK;
}

void hm_machine_archive_fini(struct hm_machine_archive *archive)
{
    hm_wipe(archive->plain.data, archive->plain.size);
    hm_buf_fini(&archive->plain);
    hm_free(archive->members);
    hm_arena_fini(&archive->arena);
    *archive = (struct hm_machine_archive){};
}
