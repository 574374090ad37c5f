/* Holds one row of a replica in memory while changes are merged into the row. A batch that changes
 * a large row a thousand times thus reads and writes the row once. Errors are left in the file. */
#pragma once

#include "modules/roles/store/replica.h"

struct hm_row_editor {
    struct hm_store_replica *replica;
    struct hm_store_row row; /* without cells if the file has no such row */
    /* The remaining members are private. */
    struct hm_bytes key; /* empty: no row is selected */
    uint64_t time;       /* the highest timestamp that the row ever had */
    uint64_t stored_sum; /* the checksum of the row in the file */
    bool is_changed;
    struct hm_arena stored; /* the row as it was read */
    struct hm_arena merged; /* the list of cells after the last merge */
};

/* Declares an editor that saves its row on any exit from the enclosing block. */
#define HM_ROW_EDITOR(name, of) \
    HM_AUTO(hm_row_editor_save) struct hm_row_editor name = {.replica = (of)}

/* Reads a row from the file into `arena`. A missing row has no cells. */
[[nodiscard]] struct hm_store_row hm_row_load(struct hm_store_file *file, struct hm_bytes key,
                                              struct hm_arena *arena);
/* Saves the selected row and reads the row `key`, unless that row is already selected. The key must
 * stay valid until the row is saved. */
void hm_row_editor_select(struct hm_row_editor *editor, struct hm_bytes key);
/* Selects the row of `changes`, and merges them. Their names and values must stay valid until the
 * row is saved. `cause` is the client's change, or nullptr for a peer's changes. Returns false,
 * without changing the row, if the result would exceed the size limits. */
[[nodiscard]] bool hm_row_editor_merge(struct hm_row_editor *editor,
                                       const struct hm_store_row *changes,
                                       const struct hm_store_change *cause);
/* Writes the selected row if it has changed, updates the replica's checksum, and releases the row.
 * A changed row needs an open transaction. */
void hm_row_editor_save(struct hm_row_editor *editor);
/* Returns the indexes of `rows`, allocated in `arena`, so that the changes of one key are adjacent
 * and keep their order. */
[[nodiscard]] uint32_t *hm_row_group_changes(const struct hm_store_row *rows, uint32_t count,
                                             struct hm_arena *arena);
