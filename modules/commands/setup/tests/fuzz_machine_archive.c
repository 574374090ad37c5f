/* Fuzzes the file `machine` of a backup. The input is used as a whole file, and as the tar archive
 * that an attacker with the cluster key has sealed. */
#include "modules/commands/setup/backup/machine_archive.h"

#include <sodium.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_member(const struct hm_machine_member *member)
{
    static const char *const directories[] = {[HM_MACHINE_CONFIGURATION] = "/etc/hivemind",
                                              [HM_MACHINE_NGINX_INCLUDES] = "/etc/nginx/hivemind.d",
                                              [HM_MACHINE_NGINX] = "/etc/nginx",
                                              [HM_MACHINE_UNITS] = "/etc/systemd/system"};
    HM_LOCAL(hm_buf, path);
    hm_buf_printf(&path, "%s%s%s", directories[member->area], *member->relative ? "/" : "",
                  member->relative);
    HM_ASSERT(strcmp(hm_buf_text(&path), member->path) == 0);
    hm_put_u8(&path, '/');
    HM_ASSERT(!strstr(hm_buf_text(&path), "/../") && !strstr(hm_buf_text(&path), "//"));
    HM_ASSERT(member->mode <= 0777 && member->content.size <= HM_MACHINE_MEMBER_BYTES_MAX);
}

static void open_file(struct hm_bytes file, const struct hm_key *key)
{
    HM_LOCAL(hm_machine_archive, archive);
    HM_LOCAL(hm_buf, cause);
    const bool is_open = hm_machine_archive_read_header(file, &archive, &cause) == HM_OK &&
                         hm_machine_archive_open(&archive, key, &cause) == HM_OK;
    HM_ASSERT(is_open == (cause.size == 0) && hm_utf8_is_plain(hm_buf_view(&cause)));
    HM_EACH(archive.members, archive.member_count, member) {
        check_member(member);
    }
}

/* Gives each header its checksum, which a mutation would hardly ever find. */
static void correct_checksums(struct hm_buf *tar)
{
    constexpr size_t BLOCK_BYTES = 512;
    constexpr size_t CHECKSUM_AT = 148;
    constexpr size_t MAGIC_AT = 257;
    for (size_t at = 0; at + BLOCK_BYTES <= tar->size; at += BLOCK_BYTES) {
        uint8_t *block = tar->data + at;
        if (block[MAGIC_AT] == 'u') {
            memset(block + CHECKSUM_AT, ' ', 8);
            const size_t sum = HM_SUM(block, BLOCK_BYTES, byte, *byte);
            (void)snprintf((char *)block + CHECKSUM_AT, 7, "%06o", (unsigned)sum & 0777777u);
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct hm_key key = {.bytes = {1}};
    HM_LOCAL(hm_buf, tar);
    HM_LOCAL(hm_buf, file);
    HM_ASSERT(sodium_init() >= 0);
    open_file((struct hm_bytes){data, size}, &key);
    hm_buf_append(&tar, data, size);
    correct_checksums(&tar);
    const struct hm_machine_payload payload = {.nginx_directory = hm_bytes_of_text("/etc/nginx"),
                                               .tar = hm_buf_view(&tar)};
    hm_machine_archive_seal((struct hm_machine_header){.name = hm_name_of("srv-1")}, &payload, &key,
                            &file);
    open_file(hm_buf_view(&file), &key);
    return 0;
}
