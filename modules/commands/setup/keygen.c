/* `hivemind keygen`: generates the key files of a cluster, or one plain key. */
#include "modules/commands/setup/keygen.h"

#include "core/io/disk/key_file.h"
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/authorization/join_token.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { KEY_CLUSTER = 'c', KEY_OUTPUT = 'o' };

static const struct argp_option options[] = {
    {"cluster", KEY_CLUSTER, "DIR", 0, "Write the key files of a new cluster to DIR"},
    {"output", KEY_OUTPUT, "FILE", 0,
     "Write a plain key to a new file with mode 0600 (default: standard output)"},
    {0},
};

/* A file that `--cluster` writes. */
struct secret_file {
    const char *name;
    const char *purpose;
    const char *text;
};

static const char *build_path(const char *directory, const char *name, struct hm_buf *path)
{
    hm_buf_clear(path);
    hm_buf_printf(path, "%s/%s", directory, name);
    return hm_buf_text(path);
}

/* Writes all files or none: files of two different calls do not work together. */
static bool write_files(const char *directory, const struct secret_file *files, size_t count)
{
    HM_LOCAL(hm_buf, path);
    struct hm_buf error = {0};
    if (mkdir(directory, 0700) != 0 && errno != EEXIST) {
        hm_print_error("cannot create the directory %s: %s", directory, strerror(errno));
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        build_path(directory, files[i].name, &path);
        if (!hm_succeeded_or_report(hm_key_file_create(hm_buf_text(&path), files[i].text, &error),
                                    &error)) {
            HM_EACH(files, i, written) {
                unlink(build_path(directory, written->name, &path));
            }
            return false;
        }
    }
    return true;
}

/* Formats a line with an offline token for any number of machines. `second` may be NULL. */
static void format_token(const struct hm_root_key *root, const char *first, const char *second,
                         char line[HM_TOKEN_LINE_BYTES])
{
    struct hm_created_token made;
    struct hm_token_spec spec = {.is_unlimited = true, .role_count = second ? 2 : 1};
    spec.roles[0].name = hm_name_of(first);
    spec.roles[1].name = hm_name_of(second ? second : "");
    HM_ASSERT(hm_token_make_offline(root, &spec, &made) == EXIT_OK);
    snprintf(line, HM_TOKEN_LINE_BYTES, "%.*s\n", HM_TOKEN_TEXT_BYTES, made.text);
    hm_wipe(&made, sizeof made);
}

bool hm_keygen_write_cluster(const char *directory, bool lists_files)
{
    HM_LOCAL(hm_root_key, root);
    HM_AUTO(hm_key_wipe) struct hm_key key = {0};
    char key_text[HM_KEY_TEXT_BYTES];
    char root_text[HM_ROOT_KEY_TEXT_BYTES];
    hm_key_generate_cluster(&key, &root);
    hm_key_format(&key, key_text);
    hm_root_key_format(&root, root_text);
    char tokens[3][HM_TOKEN_LINE_BYTES];
    format_token(&root, "host", NULL, tokens[0]);
    format_token(&root, "dns", "host", tokens[1]);
    format_token(&root, "nginx", NULL, tokens[2]);
    const struct secret_file files[] = {
        {"cluster.key", "for every node (key_file)", key_text},
        {"root.key", "for control nodes only (control.root_key)", root_text},
        {"host.token", "for hosts (token_file); valid for one year", tokens[0]},
        {"dns.token", "for DNS servers (token_file); valid for one year", tokens[1]},
        {"nginx.token", "for nginx (token_file); valid for one year", tokens[2]},
    };
    bool done = write_files(directory, files, HM_COUNT(files));
    HM_EACH(files, done && lists_files ? HM_COUNT(files) : 0, file) {
        printf("%s/%s: %s\n", directory, file->name, file->purpose);
    }
    hm_wipe(tokens, sizeof tokens);
    hm_wipe(key_text, sizeof key_text);
    hm_wipe(root_text, sizeof root_text);
    return done;
}

static bool generate_plain_key(const char *file)
{
    HM_AUTO(hm_key_wipe) struct hm_key key = {0};
    struct hm_buf error = {0};
    bool done = true;
    if (!file) {
        char text[HM_KEY_TEXT_BYTES];
        hm_key_generate_random(&key);
        hm_key_format(&key, text);
        fputs(text, stdout);
    } else if ((done = hm_succeeded_or_report(hm_key_file_generate(file, &key, &error), &error))) {
        printf("%s: key %08x\n", file, hm_key_id(&key));
    }
    return done;
}

static int run_keygen(struct hm_invocation *invocation)
{
    const char *directory = hm_invocation_option(invocation, KEY_CLUSTER);
    const char *file = hm_invocation_option(invocation, KEY_OUTPUT);
    if (directory && file) {
        hm_print_error("invalid options: use either --cluster or --output");
        return EXIT_USAGE;
    }
    bool done = directory ? hm_keygen_write_cluster(directory, true) : generate_plain_key(file);
    return done ? EXIT_OK : EXIT_FAILED;
}

const struct hm_command hm_command_keygen = {
    .name = "keygen",
    .help = "generate the key files of a cluster",
    .doc = "Generate the key files of a new cluster (--cluster), or one plain key for the "
           "federation or libhivemind.\vEvery node needs cluster.key. Copy root.key only to "
           "control nodes: anyone with both files controls the cluster. Each file must be readable "
           "only by the user that runs the node (chown hivemind FILE; mode 0600). Existing files "
           "are never overwritten.",
    .is_local = true,
    .options = options,
    .run = run_keygen,
};
