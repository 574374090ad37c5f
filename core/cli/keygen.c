/* `hivemind keygen`: generates a cluster key, to a new file or to standard output. */
#include "core/cli/cli.h"
#include "core/io/key_file.h"

#include <stdio.h>

static const struct argp_option options[] = {
    {"output", 'o', "FILE", 0,
     "Write the key to a new file with mode 0600 (default: standard output)"},
    {0},
};

static int run_keygen(struct hm_given *given)
{
    const char *file = hm_given_option(given, 'o');
    struct hm_key key;
    struct hm_buf error = {0};
    bool done = true;
    if (!file) {
        char text[HM_KEY_TEXT_BYTES];
        hm_key_draw(&key);
        hm_key_format(&key, text);
        fputs(text, stdout);
    } else if ((done = hm_went_well(hm_keyfile_generate(file, &key, &error), &error))) {
        printf("%s: key %08x\n", file, hm_key_id(&key));
    }
    hm_key_wipe(&key);
    return done ? EXIT_OK : EXIT_FAILED;
}

const struct hm_command hm_command_keygen = {
    .name = "keygen",
    .help = "generate a cluster key",
    .doc = "Generate a cluster key. Keep it secret: it gives access to the cluster.\vCopy the key "
           "to every machine, and make it readable only by the user that runs the node (chown "
           "hivemind FILE; mode 0600). An existing file is never overwritten.",
    .alone = true,
    .options = options,
    .run = run_keygen,
};
