#include "modules/commands/setup/backup/tar_reader.h"

#include <sodium.h>
#include <string.h>
#include <tar.h>

constexpr size_t BLOCK_BYTES = 512;
constexpr char GNU_MAGIC[] = "ustar  ";
constexpr char GNU_LONG_NAME = 'L'; /* the content is the name of the next member */

struct header {
    char name[100];
    char mode[8];
    char uid[8];
    char gid[8];
    char size[12];
    char time[12];
    char checksum[8];
    char type;
    char link_target[100];
    char magic[8];
    char user[32];
    char group[32];
    char unused[183];
};
static_assert(sizeof(struct header) == BLOCK_BYTES);

static struct hm_bytes read_text(const char *field, size_t size)
{
    return (struct hm_bytes){(const uint8_t *)field, strnlen(field, size)};
}

/* A field has at most 12 digits, so the number cannot overflow. */
static bool read_octal(const char *field, size_t size, uint64_t *out)
{
    const struct hm_bytes digits = read_text(field, size);
    *out = 0;
    HM_EACH(digits.data, digits.size, digit) {
        if (*digit < '0' || *digit > '7') {
            return false;
        }
        *out = *out * 8 + (uint64_t)(*digit - '0');
    }
    return digits.size > 0;
}

static bool has_valid_checksum(const struct header *header)
{
    struct header blank = *header;
    uint64_t stored;
    memset(blank.checksum, ' ', sizeof blank.checksum);
    return read_octal(header->checksum, sizeof header->checksum, &stored) &&
           stored == HM_SUM((const uint8_t *)&blank, sizeof blank, byte, *byte);
}

/* Consumes a header and its content. Returns nullptr, with a cause, if they are invalid. */
static const struct header *read_record(struct hm_reader *rest, struct hm_bytes *content,
                                        const char **cause)
{
    const struct header *header = (const struct header *)hm_get_bytes(rest, BLOCK_BYTES).data;
    uint64_t size;
    if (!header) {
        *cause = "the archive ends within a header";
        return nullptr;
    }
    if (memcmp(header->magic, GNU_MAGIC, sizeof GNU_MAGIC) != 0 || !has_valid_checksum(header)) {
        *cause = "a header is invalid";
        return nullptr;
    }
    if (!read_octal(header->size, sizeof header->size, &size) || size > hm_reader_left(rest)) {
        *cause = "a member has an invalid size";
        return nullptr;
    }
    *content = hm_get_bytes(rest, (size_t)size);
    (void)hm_get_bytes(rest, (BLOCK_BYTES - content->size % BLOCK_BYTES) % BLOCK_BYTES);
    return header;
}

enum hm_status hm_tar_read_member(struct hm_reader *rest, struct hm_tar_member *out,
                                  const char **cause)
{
    const size_t left = hm_reader_left(rest);
    if (left >= BLOCK_BYTES && rest->at[0] == 0 && sodium_is_zero(rest->at, left)) {
        return HM_NOT_FOUND;
    }
    struct hm_bytes content;
    const struct header *header = read_record(rest, &content, cause);
    if (!header) {
        return HM_BAD_BYTES;
    }
    struct hm_bytes name = read_text(header->name, sizeof header->name);
    if (header->type == GNU_LONG_NAME) {
        name = read_text((const char *)content.data, content.size);
        header = read_record(rest, &content, cause);
        if (!header) {
            return HM_BAD_BYTES;
        }
    }
    const bool is_directory = header->type == DIRTYPE;
    if (!is_directory && header->type != REGTYPE) {
        *cause = "a member is neither a regular file nor a directory";
        return HM_BAD_BYTES;
    }
    uint64_t mode;
    if (!read_octal(header->mode, sizeof header->mode, &mode) || (is_directory && content.size)) {
        *cause = "a header is invalid";
        return HM_BAD_BYTES;
    }
    if (is_directory && name.size && name.data[name.size - 1] == '/') {
        name.size--;
    }
    *out = (struct hm_tar_member){.name = name,
                                  .user = read_text(header->user, sizeof header->user),
                                  .group = read_text(header->group, sizeof header->group),
                                  .content = content,
                                  .mode = (uint16_t)(mode & 0777),
                                  .is_directory = is_directory};
    return HM_OK;
}
