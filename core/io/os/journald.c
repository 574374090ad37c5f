#include "core/io/os/journald.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* $JOURNAL_STREAM holds device and inode of the stream that systemd reads. They are compared,
 * because standard error may have been redirected since. */
bool hm_journald_reads_stderr(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    struct stat stat;
    char own[64];
    if (!stream || fstat(STDERR_FILENO, &stat) != 0) {
        return false;
    }
    snprintf(own, sizeof own, "%llu:%llu", (unsigned long long)stat.st_dev,
             (unsigned long long)stat.st_ino);
    return strcmp(stream, own) == 0;
}

void hm_journald_log(enum hm_priority priority, struct hm_bytes lines)
{
    bool marks = hm_journald_reads_stderr();
    while (lines.size > 0) {
        const uint8_t *end = memchr(lines.data, '\n', lines.size);
        size_t size = end ? (size_t)(end - lines.data) + 1 : lines.size;
        if (marks) {
            fprintf(stderr, "<%d>", priority);
        }
        fwrite(lines.data, 1, size, stderr);
        lines.data += size;
        lines.size -= size;
    }
}
