/* `hivemind rotate-keys`: runs one round of a key rotation on this machine
 * (docs/security/rotate-cluster-key.md). A round first checks everything, then edits the files, and
 * then restarts the programs whose keys differ from the files. Each step compares the actual state
 * with the round's result, so repeating a round completes an interrupted round. */
#include "core/conf/error_list.h"
#include "core/io/machine/systemd.h"
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/setup/commands.h"
#include "modules/commands/setup/key_rotation/rotation_files.h"
#include "modules/commands/setup/key_rotation/rotation_peers.h"
#include "modules/lib/installed_software/process_age.h"

#include <hivemind/system.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>

#define TIMEOUT_MS_DEFAULT 60000u
#define POLL_MS            100
/* A lite client that cannot use its key file exits within this time. */
#define LITE_START_MS 500

enum { KEY_CONFIG = 'c', KEY_FILE = 'k', KEY_RESUME = 0x200, KEY_TIMEOUT, KEY_FORCE };

static const struct argp_option options[] = {
    {"config", KEY_CONFIG, "FILE", 0,
     "Change only the node with this configuration file (default: the nodes in /etc/hivemind, "
     "nginx and lite clients)"},
    {"key", KEY_FILE, "FILE", 0,
     "Also edit this cluster key file. You must restart the programs that read the file"},
    {"resume", KEY_RESUME, 0, 0,
     "Succeed without a change if this machine has already begun a later round"},
    {"force", KEY_FORCE, 0, 0, "Run the round even if it cuts this machine off from other members"},
    {"timeout", KEY_TIMEOUT, "TIME", 0, "How long to wait until a node is healthy (default: 60s)"},
    {0},
};

/* The name of the round that leads to each stage. */
static const char *const round_names[] = {[HM_STAGE_OLD] = "undo",
                                          [HM_STAGE_ADDED] = "add",
                                          [HM_STAGE_USED] = "use",
                                          [HM_STAGE_FINISHED] = "finish"};

struct round {
    enum hm_rotation_stage stage; /* the result of the round */
    uint32_t timeout_ms;
    struct hm_rotation rotation;
    struct hm_key_readers readers;
    bool needs_operator; /* a program remains that the operator must restart */
    bool has_failed;     /* a program has loaded its keys, but is not healthy */
};

static void round_fini(struct round *round)
{
    hm_rotation_fini(&round->rotation);
    hm_key_readers_fini(&round->readers);
}

/* Returns the stage of the keys that a node has loaded. */
static enum hm_rotation_stage get_loaded_stage(const struct round *round,
                                               const struct hm_key_reader_status *status)
{
    uint32_t new_id = hm_key_id(&round->rotation.new_key);
    if (status->key_id == new_id) {
        return status->second_key_id ? HM_STAGE_USED : HM_STAGE_FINISHED;
    }
    return status->second_key_id == new_id ? HM_STAGE_ADDED : HM_STAGE_OLD;
}

/* Returns true if a node runs with the keys that result from the round. */
static bool has_loaded_result(const struct round *round, const struct hm_key_reader_status *status)
{
    if (round->stage == HM_STAGE_OLD) {
        return status->key_id == hm_key_id(&round->rotation.old_key) && !status->second_key_id;
    }
    return get_loaded_stage(round, status) >= round->stage;
}

/* ---- checks, which change nothing ---- */

static bool find_readers(const struct hm_invocation *invocation, struct hm_key_readers *readers,
                         struct hm_buf *error)
{
    const char *config_file = hm_invocation_option(invocation, KEY_CONFIG);
    const char *key_file = hm_invocation_option(invocation, KEY_FILE);
    bool is_found = config_file ? hm_key_readers_add_daemon(readers, config_file, error)
                                : hm_key_readers_discover(readers, error);
    if (!is_found || (key_file && !hm_key_readers_add_file(readers, key_file, error))) {
        return false;
    }
    if (readers->count == 0) {
        hm_buf_append_text(error, "no node or cluster key was found on this machine. Specify a "
                                  "configuration file with --config, or a key file with --key");
    }
    return readers->count > 0;
}

/* Finds the earliest and the latest stage of the key files. */
static bool read_stages(struct round *round, enum hm_rotation_stage *earliest,
                        enum hm_rotation_stage *latest, struct hm_buf *error)
{
    *earliest = HM_STAGE_FINISHED;
    *latest = HM_STAGE_OLD;
    HM_EACH(round->readers.items, round->readers.count, reader) {
        enum hm_rotation_stage stage;
        if (!hm_rotation_read_stage(&round->rotation, reader->key_file, &stage, error)) {
            return false;
        }
        if (stage < *earliest) {
            *earliest = stage;
        }
        if (stage > *latest) {
            *latest = stage;
        }
    }
    return true;
}

/* A control node without the new root key would fetch that key from another node. */
static bool check_root_keys(const struct round *round, struct hm_buf *error)
{
    const struct hm_rotation *rotation = &round->rotation;
    const struct hm_key_readers *readers = &round->readers;
    const struct hm_key_reader *waiting =
        HM_FIND(readers->items, readers->count, reader,
                hm_key_reader_is_control(reader) && !hm_rotation_has_new_root(rotation, reader));
    if (waiting && !hm_root_key_is_set(&rotation->new_root)) {
        hm_buf_printf(error,
                      "%s is a control node, and needs the new root key. Copy root.key to %s",
                      waiting->name, rotation->directory);
        return false;
    }
    return true;
}

/* The previous round is incomplete while a node runs with the keys from before that round. An
 * operator who restarts nodes manually only gets a warning, as long as the old key is retained. */
static bool check_loaded_keys(const struct round *round, struct hm_buf *error)
{
    enum hm_rotation_stage previous = round->stage - 1;
    HM_EACH(round->readers.items, round->readers.count, reader) {
        struct hm_key_reader_status status = hm_key_reader_query(reader);
        if (!status.key_id || get_loaded_stage(round, &status) >= previous) {
            continue;
        }
        if (*reader->unit || round->stage == HM_STAGE_FINISHED) {
            hm_buf_printf(error,
                          "%s has not loaded the keys of round `%s`. Complete that round on all "
                          "machines first",
                          reader->name, round_names[previous]);
            return false;
        }
        hm_print_error("warning: %s was not restarted in round `%s`. Before you restart it now, "
                       "make sure that all other nodes were restarted in that round",
                       reader->name, round_names[previous]);
    }
    return true;
}

static bool needs_restart(const struct round *round, const struct hm_key_reader *reader)
{
    struct hm_key_reader_status status = hm_key_reader_query(reader);
    return status.responds && !has_loaded_result(round, &status);
}

/* Round `add` cannot cut off a member, and neither can a round that has nothing left to change. */
static bool check_peers(const struct hm_invocation *invocation, const struct round *round,
                        bool changes_files, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, conflict);
    const struct hm_key_readers *readers = &round->readers;
    if (round->stage == HM_STAGE_ADDED) {
        return true;
    }
    bool changes_keys = changes_files || HM_FIND(readers->items, readers->count, reader,
                                                 needs_restart(round, reader));
    if (!changes_keys ||
        hm_rotation_check_peers(&round->rotation, readers, round->stage, &conflict)) {
        return true;
    }
    if (hm_invocation_option(invocation, KEY_FORCE)) {
        hm_print_error("warning: %s", hm_buf_text(&conflict));
        return true;
    }
    hm_buf_printf(error, "%s. Nothing was changed; --force overrides this check",
                  hm_buf_text(&conflict));
    return false;
}

/* ---- the files ---- */

/* The root key is replaced before the cluster key. A node that has loaded the cluster keys of round
 * `use` has therefore also loaded the new root key. */
static bool update_root_key(struct round *round, const struct hm_key_reader *control,
                            struct hm_buf *error)
{
    HM_LOCAL(hm_buf, saved_in);
    if (!hm_rotation_save_old_keys(&round->rotation, control, &saved_in, error)) {
        return false;
    }
    if (saved_in.size) {
        printf("  saved the old keys, which earlier backups need, in %s\n", hm_buf_text(&saved_in));
    }
    if (round->stage < HM_STAGE_USED || hm_rotation_has_new_root(&round->rotation, control)) {
        return true;
    }
    if (!hm_rotation_install_root(&round->rotation, control, error)) {
        return false;
    }
    printf("  installed the new root key of %s\n", control->name);
    return true;
}

static bool update_files(struct round *round, struct hm_buf *error)
{
    HM_EACH(round->readers.items, round->readers.count, reader) {
        if (round->stage != HM_STAGE_OLD && hm_key_reader_is_control(reader) &&
            !update_root_key(round, reader, error)) {
            return false;
        }
    }
    HM_EACH(round->readers.items, round->readers.count, reader) {
        bool has_changed;
        if (!hm_rotation_write_stage(&round->rotation, reader->key_file, round->stage, &has_changed,
                                     error)) {
            return false;
        }
        if (has_changed) {
            printf("  updated %s\n", reader->key_file);
        }
    }
    return true;
}

/* ---- restarts ---- */

static bool restart_reader(const struct hm_key_reader *reader, struct hm_buf *error)
{
    printf("  %s %s\n", reader->kind == HM_READER_NGINX ? "reloading" : "restarting", reader->unit);
    fflush(stdout);
    return hm_key_reader_restart(reader, error);
}

/* Returns false if the node does not load its keys. A node that is only unhealthy may depend on a
 * later round, so the other programs of this machine are still restarted. */
static bool await_node(struct round *round, const struct hm_key_reader *reader,
                       struct hm_buf *error)
{
    hm_ms deadline = hm_now_ms() + round->timeout_ms;
    struct hm_key_reader_status status;
    bool has_keys;
    do {
        status = hm_key_reader_query(reader);
        has_keys = has_loaded_result(round, &status);
    } while (!(has_keys && status.is_healthy) && hm_now_ms() < deadline &&
             poll(NULL, 0, POLL_MS) == 0);
    if (!has_keys) {
        hm_buf_printf(error, "%s %s. Run `hivemind doctor`, and then repeat this command",
                      reader->name,
                      status.responds ? "still runs with its previous keys" : "does not respond");
    } else if (status.is_healthy) {
        printf("  %s is healthy\n", reader->name);
    } else {
        hm_print_error("%s has loaded the keys, but is not healthy: %s", reader->name,
                       status.summary);
        round->has_failed = true;
    }
    return has_keys;
}

static bool update_node(struct round *round, const struct hm_key_reader *reader,
                        struct hm_buf *error)
{
    struct hm_key_reader_status status = hm_key_reader_query(reader);
    if (has_loaded_result(round, &status)) {
        return await_node(round, reader, error);
    }
    if (*reader->unit) {
        return restart_reader(reader, error) && await_node(round, reader, error);
    }
    if (!status.responds) {
        printf("  %s does not respond, and loads the keys when it next starts\n", reader->name);
        return true;
    }
    if (reader->kind == HM_READER_NGINX) {
        printf("  reload nginx now: nginx -s reload\n");
    } else {
        printf("  restart %s now\n", reader->name);
    }
    round->needs_operator = true;
    return true;
}

/* A lite client has no control socket, so its start time shows which keys it has loaded. */
static bool update_lite_client(const struct hm_key_reader *reader, struct hm_buf *error)
{
    const char *const files[] = {reader->key_file, NULL};
    struct hm_unit unit;
    hm_unit_query(reader->unit, &unit);
    if (unit.pid != 0 && !hm_process_is_older(unit.pid, false, files)) {
        return true;
    }
    if (!restart_reader(reader, error)) {
        return false;
    }
    hm_unit_query(reader->unit, &unit);
    int started_pid = unit.pid;
    (void)poll(NULL, 0, LITE_START_MS);
    hm_unit_query(reader->unit, &unit);
    if (unit.pid == 0 || unit.pid != started_pid) {
        hm_buf_printf(error, "%s exits after its start. Run `journalctl -u %s`", reader->name,
                      reader->unit);
        return false;
    }
    return true;
}

static bool update_reader(struct round *round, const struct hm_key_reader *reader,
                          struct hm_buf *error)
{
    if (reader->kind == HM_READER_UNKNOWN) {
        printf("  restart the programs that read %s now, such as hivemind-lite\n",
               reader->key_file);
        round->needs_operator = true;
        return true;
    }
    return reader->kind == HM_READER_LITE ? update_lite_client(reader, error)
                                          : update_node(round, reader, error);
}

/* ---- the command ---- */

static void print_result(const struct round *round)
{
    printf("Round `%s` is complete on this machine%s.\n", round_names[round->stage],
           round->needs_operator ? " after these restarts" : "");
    if (round->stage == HM_STAGE_FINISHED) {
        printf("When all machines have completed it, revoke the old join tokens, run `hivemind "
               "backup`, and replace your stored copy of the cluster key. See `hivemind help "
               "cluster-key`.\n");
    } else if (round->stage == HM_STAGE_OLD) {
        printf("To add other keys, continue with `hivemind rotate-keys add DIR`.\n");
    } else {
        printf("When all machines have completed it, continue with `hivemind rotate-keys %s %s`.\n",
               round_names[round->stage + 1], round->rotation.directory);
    }
}

static int apply_round(struct round *round)
{
    HM_LOCAL(hm_buf, error);
    bool is_applied = update_files(round, &error);
    HM_EACH(round->readers.items, round->readers.count, reader) {
        is_applied = is_applied && update_reader(round, reader, &error);
    }
    if (is_applied && !round->has_failed) {
        print_result(round);
        return EXIT_OK;
    }
    fflush(stdout);
    hm_print_error("round `%s` is incomplete on this machine: %s", round_names[round->stage],
                   is_applied ? "check that all machines have completed the previous round, run "
                                "`hivemind doctor`, and then repeat this command"
                              : hm_buf_text(&error));
    return EXIT_FAILED;
}

static int refuse_round(const struct round *round, struct hm_buf *error)
{
    hm_print_error("cannot run round `%s`: %s", round_names[round->stage], hm_buf_text(error));
    return EXIT_FAILED;
}

static int check_and_apply_round(const struct hm_invocation *invocation, struct round *round)
{
    HM_LOCAL(hm_buf, error);
    enum hm_rotation_stage earliest;
    enum hm_rotation_stage latest;
    if (!read_stages(round, &earliest, &latest, &error)) {
        return refuse_round(round, &error);
    }
    if (earliest + 1 < round->stage) {
        hm_buf_printf(&error,
                      "this machine has not completed round `%s`. Run that round on all "
                      "machines first",
                      round_names[earliest + 1]);
        return refuse_round(round, &error);
    }
    /* A key file that was forgotten in the earlier rounds can still catch up with the others. */
    if (earliest >= round->stage && latest > round->stage) {
        hm_buf_printf(&error, "this machine has already reached round `%s` with these keys",
                      round_names[latest]);
        if (!hm_invocation_option(invocation, KEY_RESUME)) {
            return refuse_round(round, &error);
        }
        printf("Nothing to do: %s.\n", hm_buf_text(&error));
        return EXIT_OK;
    }
    if (!check_root_keys(round, &error) || !check_loaded_keys(round, &error) ||
        !check_peers(invocation, round, earliest < round->stage, &error)) {
        return refuse_round(round, &error);
    }
    return apply_round(round);
}

static int check_and_apply_undo(const struct hm_invocation *invocation, struct round *round)
{
    HM_LOCAL(hm_buf, error);
    enum hm_rotation_stage earliest;
    enum hm_rotation_stage latest;
    if (!hm_rotation_select_added_key(&round->rotation, &round->readers, &error) ||
        !read_stages(round, &earliest, &latest, &error)) {
        return refuse_round(round, &error);
    }
    if (latest > HM_STAGE_ADDED) {
        hm_buf_append_text(&error, "this machine has begun round `use`. Complete that round");
        return refuse_round(round, &error);
    }
    if (!check_peers(invocation, round, latest == HM_STAGE_ADDED, &error)) {
        return refuse_round(round, &error);
    }
    return apply_round(round);
}

static int run_round(const struct hm_invocation *invocation, struct round *round)
{
    HM_LOCAL(hm_buf, error);
    if (!hm_rotation_load(&round->rotation, invocation->words[1], &error) ||
        !find_readers(invocation, &round->readers, &error)) {
        return refuse_round(round, &error);
    }
    return round->stage == HM_STAGE_OLD ? check_and_apply_undo(invocation, round)
                                        : check_and_apply_round(invocation, round);
}

static void check_arguments(struct hm_invocation *invocation, struct argp_state *state)
{
    struct round *round = invocation->own;
    const char *timeout = hm_invocation_option(invocation, KEY_TIMEOUT);
    round->timeout_ms =
        timeout ? hm_option_duration(state, timeout, "--timeout") : TIMEOUT_MS_DEFAULT;
    const char *const *found =
        HM_FIND(round_names, HM_COUNT(round_names), name, strcmp(*name, invocation->words[0]) == 0);
    if (found) {
        round->stage = (enum hm_rotation_stage)(found - round_names);
    } else {
        argp_error(state, "invalid round %s: use add, use, finish or undo",
                   HM_QUOTED(invocation->words[0]));
    }
}

static int run_rotate_keys(struct hm_invocation *invocation)
{
    struct round *round = invocation->own;
    const char *directory = invocation->words[1];
    /* Concurrent rounds would share their temporary files. */
    HM_AUTO_CLOSE int lock = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (lock < 0 || flock(lock, LOCK_EX | LOCK_NB) != 0) {
        hm_print_error("cannot use the directory %s: %s", HM_QUOTED(directory),
                       errno == EWOULDBLOCK ? "another round is running" : strerror(errno));
        return EXIT_FAILED;
    }
    int code = run_round(invocation, round);
    round_fini(round);
    return code;
}

const struct hm_command hm_command_rotate_keys = {
    .name = "rotate-keys",
    .words = "ROUND DIR",
    .help = "run one round of a key rotation on this machine",
    .doc = "Replace the cluster key and the root key with the keys that `hivemind keygen --cluster "
           "DIR` has generated. ROUND is add (also accept the new keys), use (encrypt with the new "
           "keys) or finish (remove the old keys). Complete each round on all machines, one at a "
           "time, before you start the next round. DIR needs cluster.key, and on a control node "
           "also root.key. The round undo removes the keys that round add has added.\v"
           "The command edits the key files, restarts the nodes and lite clients, "
           "reloads nginx, and waits until the nodes are healthy. Without systemd, it prints what "
           "to restart. You can repeat a round, for example after an interruption. The exit code "
           "is 1 if the round is out of order, if it would cut this machine off from a running "
           "member, or if a node does not become healthy.",
    .example = "add /root/new-keys",
    .is_local = true,
    .options = options,
    .context_bytes = sizeof(struct round),
    .check = check_arguments,
    .run = run_rotate_keys,
};
