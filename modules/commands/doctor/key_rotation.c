/* Finds the differences between cluster keys that an incomplete key rotation causes. A test
 * connection does not show them, because the other node still accepts this node's key. */
#include "modules/commands/doctor/checks.h"
#include "modules/lib/probes/key_probe.h"

#include <stdlib.h>

#define PROBE_MS 800u

static bool is_in_key_file(const struct hm_doctor *doctor, uint32_t key_id)
{
    return key_id == hm_key_id(&doctor->key) || key_id == hm_key_second_id(&doctor->key);
}

/* Returns true if the node has loaded this key or, if the node is not running, would load it. */
static bool accepts_key(struct hm_doctor *doctor, uint32_t key_id)
{
    const char *first = hm_doctor_status_field(doctor, "cluster_key");
    const char *second = hm_doctor_status_field(doctor, "cluster_key.second");
    if (!first) {
        return is_in_key_file(doctor, key_id);
    }
    return strtoul(first, NULL, 16) == key_id || (second && strtoul(second, NULL, 16) == key_id);
}

void hm_doctor_probe_keys(struct hm_doctor *doctor)
{
    HM_AUTO(hm_key_wipe) struct hm_key keys = doctor->key;
    HM_AUTO(hm_key_wipe) struct hm_key second = {0};
    struct hm_key_probe probes[HM_NEIGHBORS_MAX] = {0};
    struct hm_neighbor *probed[HM_NEIGHBORS_MAX];
    size_t count = 0;
    HM_EACH(doctor->neighbors, doctor->neighbor_count, neighbor) {
        if (neighbor->dial == HM_CONNECTION_GREETED) {
            probes[count] = (struct hm_key_probe){.id = neighbor->id, .addr = neighbor->addr};
            probed[count++] = neighbor;
        }
    }
    /* The greeting has shown that these nodes accept the first key, so the order is reversed. */
    if (hm_key_second(&doctor->key, &second)) {
        hm_key_probe_pair_keys(&second, &doctor->key, &keys);
    }
    hm_key_probe_run(probes, count, &keys, PROBE_MS);
    for (size_t i = 0; i < count; i++) {
        uint32_t key_id = probes[i].sending_key_id;
        probed[i]->lacks_second_key = probes[i].result == HM_KEY_PROBE_SECOND_ONLY;
        if (probes[i].result != HM_KEY_PROBE_SILENT && !accepts_key(doctor, key_id)) {
            probed[i]->rejected_key_id = key_id;
            doctor->missing_key_id = key_id;
        }
    }
}

static void report_missing_key(struct hm_doctor *doctor, const char *senders)
{
    if (is_in_key_file(doctor, doctor->missing_key_id)) {
        hm_doctor_problem(doctor,
                          "%s contains the correct cluster key, but the node was started with a "
                          "different key",
                          hm_conf_text(doctor->settings.root, "key_file"));
        hm_doctor_fix_restart(doctor);
        return;
    }
    hm_doctor_problem(doctor,
                      "this node lacks the cluster key %08x, so it cannot decrypt the messages of "
                      "%s. A key rotation is incomplete: this machine has missed round `add` or "
                      "added other keys, or the other machines have missed round `use`",
                      doctor->missing_key_id, senders);
    hm_doctor_fix(doctor, "hivemind help cluster-key  # see \"Correct a mistake\"");
}

void hm_doctor_report_rotation(struct hm_doctor *doctor)
{
    HM_LOCAL(hm_buf, senders);
    HM_LOCAL(hm_buf, without_second);
    HM_EACH(doctor->neighbors, doctor->neighbor_count, neighbor) {
        if (doctor->missing_key_id && neighbor->rejected_key_id == doctor->missing_key_id) {
            hm_neighbor_append(neighbor, &senders);
        } else if (neighbor->lacks_second_key) {
            hm_neighbor_append(neighbor, &without_second);
        }
    }
    if (senders.size) {
        report_missing_key(doctor, hm_buf_text(&senders));
    } else if (without_second.size) {
        hm_doctor_note(
            doctor,
            "a key rotation is incomplete: the second cluster key of this node (%08x) is "
            "not accepted by %s. See `hivemind help cluster-key`",
            hm_key_second_id(&doctor->key), hm_buf_text(&without_second));
    }
}
