#include "modules/commands/setup/backup/machine_report.h"

#include "core/io/machine/generated_file.h"
#include "core/io/os/text_file.h"
#include "modules/lib/installer/block_conversion.h"
#include "modules/lib/installer/plan.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#define BACKUP_SETTINGS "backup.conf"

/* ---- members ---- */

static bool is_generated(const struct hm_machine_member *member)
{
    return hm_generated_file_compare(member->content, hm_bytes_of_text("\n")) == HM_GENERATED_STALE;
}

bool hm_machine_member_is_installable(const struct hm_machine_member *member)
{
    if (member->area != HM_MACHINE_CONFIGURATION) {
        return member->area == HM_MACHINE_NGINX_INCLUDES;
    }
    const bool is_nginx_service =
        fnmatch("*.d/nginx.yaml", member->relative, FNM_PATHNAME) == 0 && is_generated(member);
    return !is_nginx_service && strcmp(member->relative, BACKUP_SETTINGS) != 0;
}

void hm_machine_area_locate(enum hm_machine_area area, struct hm_buf *out)
{
    switch (area) {
    case HM_MACHINE_CONFIGURATION:
        hm_buf_append_text(out, HM_SETUP_DIRECTORY);
        break;
    case HM_MACHINE_NGINX_INCLUDES:
        hm_buf_printf(out, "%s/hivemind.d", hm_nginx_locate_files().directory);
        break;
    case HM_MACHINE_NGINX:
        hm_buf_append_text(out, hm_nginx_locate_files().directory);
        break;
    case HM_MACHINE_UNITS:
        hm_buf_append_text(out, "/etc/systemd/system");
        break;
    }
}

/* Reads this machine's version of a file. Returns false if there is none. */
static bool read_local_file(const struct hm_machine_member *member, struct hm_buf *path,
                            struct hm_buf *content)
{
    hm_machine_area_locate(member->area, path);
    hm_buf_printf(path, "/%s", member->relative);
    return hm_text_read_large(hm_buf_text(path), HM_MACHINE_MEMBER_BYTES_MAX, content);
}

/* `path` is the path of a generated file on this machine. */
static struct hm_bytes get_nginx_file(const struct hm_machine_archive *archive,
                                      const struct hm_nginx_files *files, const char *path)
{
    const struct hm_machine_member *member =
        hm_machine_archive_find(archive, HM_MACHINE_NGINX, path + strlen(files->directory) + 1);
    return member ? member->content : (struct hm_bytes){};
}

struct hm_bytes hm_machine_get_nginx_node(const struct hm_machine_archive *archive)
{
    const struct hm_nginx_files files = hm_nginx_locate_files();
    return get_nginx_file(archive, &files, files.node);
}

struct hm_bytes hm_machine_get_nginx_sites(const struct hm_machine_archive *archive)
{
    const struct hm_nginx_files files = hm_nginx_locate_files();
    return get_nginx_file(archive, &files, files.sites);
}

/* Prints a heading and its lines, unless there is no line. */
static void print_list(const char *heading, struct hm_buf *lines)
{
    if (lines->size) {
        printf("  %s:\n%s", heading, hm_buf_text(lines));
    }
}

/* Appends text from a file, in which control characters could hide the rest of the line. */
static void put_text(struct hm_buf *out, struct hm_bytes text)
{
    const bool is_plain = hm_utf8_is_plain(text);
    HM_EACH(text.data, text.size, byte) {
        hm_put_u8(out, is_plain || isprint(*byte) ? *byte : (uint8_t)' ');
    }
}

void hm_machine_report_members(const struct hm_machine_archive *archive)
{
    printf("The cluster key opens the backup of machine %s, which has these files:\n",
           archive->header.name.text);
    HM_EACH(archive->members, archive->member_count, member) {
        if (!member->is_directory) {
            printf("  %s\n", member->path);
        }
    }
}

/* ---- installed files ---- */

/* These directives take a path of a URL. */
static bool takes_url_path(struct hm_bytes directive)
{
    static const char *const names[] = {"location", "if", "rewrite", "return", "error_page"};
    return HM_FIND(names, HM_COUNT(names), name, hm_text_is(directive, *name));
}

/* Copies the text without comments and quotes, and with the word ";" for each end of a directive.
 * The lines keep their numbers. */
static void simplify_nginx_text(struct hm_bytes text, struct hm_buf *out)
{
    uint8_t closing = 0; /* the end of the current comment or quoted string */
    for (size_t at = 0; at < text.size; at++) {
        const uint8_t byte = text.data[at];
        const bool begins_word = out->size == 0 || isspace(out->data[out->size - 1]);
        const bool is_delimiter = byte == ';' || byte == '{' || byte == '}';
        if (closing && byte == closing) {
            hm_put_u8(out, byte == '\n' ? byte : (uint8_t)' ');
            closing = 0;
        } else if (closing == '\n') {
            continue;
        } else if (byte == '\\' && at + 1 < text.size) {
            hm_buf_append(out, text.data + at++, 2);
        } else if (!closing && begins_word && (byte == '#' || byte == '"' || byte == '\'')) {
            closing = byte == '#' ? (uint8_t)'\n' : byte;
        } else if (is_delimiter) {
            hm_buf_append_text(out, closing ? "_" : " ; ");
        } else {
            hm_put_u8(out, byte == '\r' ? (uint8_t)' ' : byte);
        }
    }
}

static bool is_nginx_path(struct hm_bytes directive, struct hm_bytes word)
{
    static const char *const path_directives[] = {"alias", "include", "root"};
    return HM_FIND(path_directives, HM_COUNT(path_directives), name,
                   hm_text_is(directive, *name)) ||
           memmem(word.data, word.size, "unix:", 5) ||
           (word.data[0] == '/' && !takes_url_path(directive));
}

/* Lists each argument that is a path, with its directive. Other arguments are not printed, because
 * they can be secrets. */
static void list_nginx_paths(const struct hm_machine_member *member, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, text);
    struct hm_bytes directive = {};
    struct hm_bytes line;
    simplify_nginx_text(member->content, &text);
    struct hm_bytes rest = hm_buf_view(&text);
    for (unsigned number = 1; hm_text_line(&rest, &line); number++) {
        for (struct hm_bytes word = hm_text_word(&line); word.size; word = hm_text_word(&line)) {
            if (hm_text_is(word, ";")) {
                directive = (struct hm_bytes){};
            } else if (directive.size == 0) {
                directive = word;
            } else if (is_nginx_path(directive, word)) {
                hm_buf_printf(out, "    %s:%u: ", member->path, number);
                put_text(out, directive);
                hm_put_u8(out, ' ');
                put_text(out, word);
                hm_put_u8(out, '\n');
            }
        }
    }
}

void hm_machine_report_installed(const struct hm_machine_archive *archive,
                                 const struct hm_archived_settings *settings)
{
    HM_LOCAL(hm_buf, links);
    HM_LOCAL(hm_buf, references);
    hm_archived_settings_list_references(settings, &references);
    HM_EACH(archive->members, archive->member_count, member) {
        if (member->link_target && hm_machine_member_is_installable(member)) {
            hm_buf_printf(&links, "    %s -> %s\n", member->path, member->link_target);
        }
        if (member->area == HM_MACHINE_NGINX_INCLUDES) {
            list_nginx_paths(member, &references);
        }
    }
    print_list("these links are now copies of their targets", &links);
    print_list("the configuration names these commands, paths and plugins", &references);
}

void hm_machine_report_failure(const struct hm_machine_archive *archive)
{
    HM_LOCAL(hm_buf, files);
    HM_EACH(archive->members, archive->member_count, member) {
        HM_LOCAL(hm_buf, path);
        HM_LOCAL(hm_buf, content);
        if (member->area == HM_MACHINE_NGINX_INCLUDES && !member->is_directory &&
            read_local_file(member, &path, &content)) {
            hm_buf_printf(&files, "    %s\n", hm_buf_text(&path));
        }
    }
    print_list("if nginx rejects its configuration, one of these files may need a file that is "
               "only in " HM_MACHINE_RESTORED ". Copy that file, or correct these files, which can "
               "restrict sites. Then repeat the command",
               &files);
}

/* ---- a new address ---- */

static bool has_address(struct hm_bytes line, const char *address)
{
    const uint8_t *end = line.data + line.size;
    const size_t size = strlen(address);
    for (const uint8_t *at = memmem(line.data, line.size, address, size); at;
         at = memmem(at + 1, (size_t)(end - at - 1), address, size)) {
        if ((at == line.data || !isxdigit(at[-1])) && (at + size == end || !isxdigit(at[size]))) {
            return true;
        }
    }
    return false;
}

static void list_lines_with_address(const struct hm_machine_member *member, const char *address,
                                    struct hm_buf *out)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, content);
    struct hm_bytes line;
    if (!read_local_file(member, &path, &content) || memchr(content.data, 0, content.size)) {
        return;
    }
    struct hm_bytes rest = hm_buf_view(&content);
    for (unsigned number = 1; hm_text_line(&rest, &line); number++) {
        if (line.size && has_address(line, address)) {
            hm_buf_printf(out, "    %s:%u: ", hm_buf_text(&path), number);
            put_text(out, line);
            hm_put_u8(out, '\n');
        }
    }
}

void hm_machine_report_address(const struct hm_machine_archive *archive,
                               const struct hm_addr *address, bool has_public_address)
{
    HM_LOCAL(hm_buf, lines);
    const struct hm_addr *former = &archive->payload.address;
    if (!hm_addr_is_none(former) && !hm_addr_same_ip(former, address)) {
        printf("  the node's address changes from %s to %s\n", HM_IP_TEXT(former),
               HM_IP_TEXT(address));
        HM_EACH(archive->members, archive->member_count, member) {
            if (!member->is_directory && hm_machine_member_is_installable(member)) {
                list_lines_with_address(member, HM_IP_TEXT(former), &lines);
            }
        }
        print_list("these lines still have the old address", &lines);
    }
    const struct hm_addr public = hm_setup_parse_public_address(hm_machine_get_nginx_node(archive));
    if (!has_public_address && !hm_addr_is_none(&public)) {
        printf("  the former public address is not used. If it leads to this machine, repeat the "
               "command with --public-address %s\n",
               HM_IP_TEXT(&public));
    }
}

/* ---- files that were not installed ---- */

static bool is_block(const struct hm_machine_member *member)
{
    return fnmatch("*" HM_NGINX_BLOCK_PREFIX "*.conf", member->path, 0) == 0;
}

/* Returns true for an unedited block that `hivemind reload` derives from a service's definition.
 * The blocks of release 3.0 lack the line that names the configuration. */
static bool is_derived_block(const struct hm_machine_member *member)
{
    static const char mark[] = "\n#config ";
    return is_block(member) && is_generated(member) &&
           memmem(member->content.data, member->content.size, mark, strlen(mark));
}

/* The instance of a block of release 3.0 is an announcement or, with a check command, an entry.
 * Returns false if the member is not the block of such an instance. */
static bool describe_block(const struct hm_machine_archive *archive,
                           const struct hm_machine_member *member,
                           const struct hm_service_entries *entries, struct hm_buf *out)
{
    if (!is_block(member)) {
        return false;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_message saved;
    const unsigned long port = strtoul(strrchr(member->relative, '-') + 1, nullptr, 10);
    const struct hm_service_entry *entry = HM_FIND(
        entries->items, entries->count, one,
        one->service.port == port && one->block.kind == HM_BLOCK_NONE &&
            hm_block_kind_of_tags(one->service.tags, one->service.tags_count) != HM_BLOCK_NONE);
    const struct hm_service *service = entry ? &entry->service : nullptr;
    if (!service && hm_message_decode_only(archive->payload.announcements,
                                           HM_MSG_node_announcements, &arena, &saved) == HM_OK) {
        service = HM_FIND(saved.node_announcements.services,
                          saved.node_announcements.services_count, one, one->port == port);
    }
    if (!service) {
        return false;
    }
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_buf, command);
    hm_buf_printf(&path, HM_MACHINE_RESTORED "%s", member->path);
    hm_block_write_conversion(service, hm_buf_text(&path), entries, &command);
    hm_buf_append_text(out, "    ");
    put_text(out, hm_buf_view(&command));
    hm_put_u8(out, '\n');
    return true;
}

static void report_destination(const struct hm_machine_archive *archive)
{
    HM_LOCAL(hm_buf, lines);
    struct hm_bytes line;
    const struct hm_machine_member *member =
        hm_machine_archive_find(archive, HM_MACHINE_CONFIGURATION, BACKUP_SETTINGS);
    if (!member || access(HM_SETUP_DIRECTORY "/" BACKUP_SETTINGS, F_OK) == 0) {
        return;
    }
    for (struct hm_bytes rest = member->content; hm_text_line(&rest, &line);) {
        struct hm_bytes words = line;
        if (hm_bytes_has_prefix(hm_text_word(&words), hm_bytes_of_text("COPY_TO"))) {
            hm_buf_append_text(&lines, "    ");
            put_text(&lines, line);
            hm_put_u8(&lines, '\n');
        }
    }
    print_list("backups are not copied until you set the destination in " HM_SETUP_DIRECTORY
               "/" BACKUP_SETTINGS ". The former setting was",
               &lines);
}

void hm_machine_report_differences(const struct hm_machine_archive *archive)
{
    HM_LOCAL(hm_buf, files);
    HM_LOCAL(hm_buf, commands);
    HM_LOCAL(hm_setup_plan, node);
    HM_LOCAL(hm_service_entries, entries);
    HM_LOCAL(hm_conf_errors, ignored); /* the setup has reported them */
    bool concerns_access = false;
    if (hm_setup_read_existing_node(&node) && node.settings.root) {
        hm_service_entries_read(node.settings.root, &entries, &ignored);
    }
    HM_EACH(archive->members, archive->member_count, member) {
        HM_LOCAL(hm_buf, path);
        HM_LOCAL(hm_buf, content);
        const bool is_installable = hm_machine_member_is_installable(member);
        if (member->is_directory || is_derived_block(member) ||
            (member->area == HM_MACHINE_CONFIGURATION && !is_installable)) {
            continue;
        }
        const bool exists = read_local_file(member, &path, &content);
        if ((exists && hm_bytes_equal(hm_buf_view(&content), member->content)) ||
            (!exists && describe_block(archive, member, &entries, &commands))) {
            continue;
        }
        /* The setup generates its own version of an unedited file. */
        if (is_installable || !is_generated(member) || (!exists && is_block(member))) {
            hm_buf_printf(&files, "    %s (%s)\n", member->path, exists ? "differs" : "missing");
            concerns_access |= member->area != HM_MACHINE_CONFIGURATION;
        }
    }
    print_list("the backup's version of these files is only in " HM_MACHINE_RESTORED, &files);
    if (concerns_access) {
        puts(
            "  WARNING: files of nginx and systemd can hold restrictions, which do not apply until "
            "you copy the files");
    }
    print_list("these services return status 502 until you announce them again", &commands);
    report_destination(archive);
}
