/* Compares a node's key file with the key that the node is running with. */
#include "modules/lib/diagnosis/doctor.h"

#include "core/crypto/node_key.h"
#include "core/io/os/text_file.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

void hm_doctor_check_node_key(struct hm_doctor *doctor, struct hm_doctor *node,
                              const char *directory)
{
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_node_key, key);
    HM_AUTO(hm_key_wipe) struct hm_key seed = {0};
    const char *running = hm_doctor_status_field(node, "node_key");
    if (!running || access(directory, X_OK) != 0 ||
        (!hm_text_read_in(directory, HM_NODE_KEY_FILE, &text) && errno == EACCES)) {
        return;
    }
    if (hm_key_parse(hm_buf_view(&text), &seed) == HM_OK) {
        hm_node_key_init(&key, seed.bytes);
    }
    if (strcmp(running, HM_ID_TEXT(&key.id)) != 0) {
        hm_doctor_note(doctor,
                       "%s/" HM_NODE_KEY_FILE
                       " is missing or has changed, so the node will not be a member after its "
                       "next start. Restore the file, or see `hivemind help keys`",
                       directory);
    }
    hm_wipe(text.data, text.size);
}
