#include "modules/roles/store/backup/dump_file.h"

#include <hivemind/base.h>

#include <errno.h>
#include <sodium.h>
#include <string.h>

static constexpr unsigned CHUNK_BYTES = 1 << 16;

const char *hm_dump_failure(const struct hm_dump *dump)
{
    int error;
    (void)gzerror(dump->file, &error);
    switch (error) {
    case Z_OK:
        return nullptr;
    case Z_ERRNO:
        return strerror(errno);
    case Z_BUF_ERROR:
        return "the file is truncated";
    default:
        return "the file is corrupt";
    }
}

const char *hm_dump_open(struct hm_dump *dump, const char *path)
{
    *dump = (struct hm_dump){.file = gzopen(path, "rbe")};
    if (!dump->file) {
        return strerror(errno);
    }
    (void)gzbuffer(dump->file, CHUNK_BYTES);
    /* zlib would pass such a file through, and a file without content would seem to have no rows.
     */
    if (gzdirect(dump->file)) {
        const char *failure = hm_dump_failure(dump);
        return failure ? failure : "the file is not in gzip format";
    }
    uint8_t chunk[CHUNK_BYTES];
    uint8_t hash[HM_DUMP_HASH_DIGITS / 2];
    crypto_generichash_state state;
    crypto_generichash_init(&state, nullptr, 0, sizeof hash);
    for (int size; (size = gzread(dump->file, chunk, sizeof chunk)) > 0;) {
        crypto_generichash_update(&state, chunk, (unsigned)size);
        dump->bytes += (uint64_t)size;
    }
    crypto_generichash_final(&state, hash, sizeof hash);
    sodium_bin2hex(dump->hash, sizeof dump->hash, hash, sizeof hash);
    const char *failure = hm_dump_failure(dump);
    if (!failure && gzrewind(dump->file) != 0) {
        failure = strerror(errno);
    }
    return failure;
}

bool hm_dump_read_line(struct hm_dump *dump, struct hm_buf *line)
{
    char chunk[4096];
    hm_buf_clear(line);
    while (gzgets(dump->file, chunk, sizeof chunk)) {
        hm_buf_append_text(line, chunk);
        if (line->size && line->data[line->size - 1] == '\n') {
            break;
        }
    }
    dump->read_bytes += line->size;
    return line->size && !hm_dump_failure(dump);
}

void hm_dump_fini(struct hm_dump *dump)
{
    if (dump->file) {
        (void)gzclose(dump->file);
    }
    *dump = (struct hm_dump){};
}
