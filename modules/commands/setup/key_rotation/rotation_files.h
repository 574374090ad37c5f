/* The files of a key rotation. The stage of a machine is the content of its key files, so there is
 * no other state that an interruption could leave behind. Every write is atomic and durable, and
 * keeps the file's owner and mode. On failure, a function returns false and appends a message
 * without secrets to `error`. */
#pragma once

#include "core/crypto/root_key.h"
#include "modules/commands/setup/key_rotation/key_readers.h"

/* The lines of a cluster key file. A node encrypts with the first key, and accepts both keys. */
enum hm_rotation_stage {
    HM_STAGE_OLD,      /* old */
    HM_STAGE_ADDED,    /* old, new */
    HM_STAGE_USED,     /* new, old */
    HM_STAGE_FINISHED, /* new */
};

/* Returns true if keys at `stage` need no change in the round that leads to `goal`. The round
 * `undo` leads back to HM_STAGE_OLD, and all other rounds lead forward. */
static inline bool hm_rotation_has_reached(enum hm_rotation_stage stage,
                                           enum hm_rotation_stage goal)
{
    return goal == HM_STAGE_OLD ? stage == goal : stage >= goal;
}

/* A zeroed struct is valid for hm_rotation_fini. */
struct hm_rotation {
    const char *directory; /* the directory with the new keys; borrowed */
    struct hm_key new_key;
    struct hm_root_key new_root; /* not set if the directory has no root key */
    struct hm_key old_key;       /* valid if `has_old_key` */
    bool has_old_key; /* a key file that hm_rotation_read_stage has read has another key */
};

/* Reads the new keys from `directory`, and checks that they belong together. */
HM_MUST_USE bool hm_rotation_load(struct hm_rotation *rotation, const char *directory,
                                  struct hm_buf *error);
/* Wipes the keys. */
void hm_rotation_fini(struct hm_rotation *rotation);

/* Reads the stage of a cluster key file. Fails if the file belongs to another rotation, or has
 * another old key than the files that were read before. */
HM_MUST_USE bool hm_rotation_read_stage(struct hm_rotation *rotation, const char *key_file,
                                        enum hm_rotation_stage *out, struct hm_buf *error);
/* Prepares the return to HM_STAGE_OLD. The directory may no longer have the keys that were added,
 * so the second key in the readers' files becomes the rotation's new key. Fails if a file begins
 * with the directory's key, because the second key is then the old key. */
HM_MUST_USE bool hm_rotation_select_added_key(struct hm_rotation *rotation,
                                              const struct hm_key_readers *readers,
                                              struct hm_buf *error);
/* Brings a cluster key file to `stage`. Sets `*has_changed` unless the file had reached that stage.
 */
HM_MUST_USE bool hm_rotation_write_stage(struct hm_rotation *rotation, const char *key_file,
                                         enum hm_rotation_stage stage, bool *has_changed,
                                         struct hm_buf *error);

/* Returns true if the control node will start with the new root key. */
bool hm_rotation_has_new_root(const struct hm_rotation *rotation,
                              const struct hm_key_reader *control);
/* Copies the old cluster key, and the control node's old root key, to a subdirectory of the
 * rotation's directory, because earlier backups need both keys. Appends the path of that
 * subdirectory to `saved_in` if a file was written. */
HM_MUST_USE bool hm_rotation_save_old_keys(const struct hm_rotation *rotation,
                                           const struct hm_key_reader *control,
                                           struct hm_buf *saved_in, struct hm_buf *error);
/* Writes the new root key, which must be set, to the files of a control node. */
HM_MUST_USE bool hm_rotation_install_root(const struct hm_rotation *rotation,
                                          const struct hm_key_reader *control,
                                          struct hm_buf *error);
