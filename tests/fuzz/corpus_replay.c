/* Replaces libFuzzer in a build without clang: passes each file of the command line to a fuzzer. */
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Returns false if the file cannot be read. The buffer has the exact size of the input, so that
 * ASan detects a read beyond its end. */
static bool replay_file(const char *path)
{
    struct stat status;
    FILE *file = stat(path, &status) == 0 ? fopen(path, "rb") : NULL;
    if (!file) {
        return false;
    }
    size_t size = (size_t)status.st_size;
    uint8_t *data = malloc(size);
    bool is_read = data && fread(data, 1, size, file) == size;
    fclose(file);
    if (is_read) {
        LLVMFuzzerTestOneInput(data, size);
    }
    free(data);
    return is_read;
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        fprintf(stderr, "usage: %s FILE..\n", argv[0]);
        return 2;
    }
    for (int i = 1; i < argc; i++) {
        fprintf(stderr, "replaying %s\n", argv[i]);
        if (!replay_file(argv[i])) {
            perror(argv[i]);
            return 1;
        }
    }
    return 0;
}
