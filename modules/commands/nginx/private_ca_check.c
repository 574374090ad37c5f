/* The doctor check for the private CAs. */
#include "modules/commands/nginx/admin.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/json.h>
#include <hivemind/sites.h>
#include <hivemind/system.h>

/* Visiting all devices takes time. */
constexpr json_int_t EXPIRY_MARGIN_S = 180 * (json_int_t)86'400;

static void suggest_replacement(struct hm_doctor *doctor, const char *zone)
{
    hm_doctor_fix(
        doctor,
        "hivemind https root --zone %s --delete  # deletes the private CA and all its certificates",
        zone);
    hm_doctor_fix(
        doctor, "hivemind https on --zone %s --private-ca  # then exchange the root on each device",
        zone);
}

static void check_root(struct hm_doctor *doctor, const json_t *root, const char *zone)
{
    json_int_t ends_s = json_integer_value(json_object_get(root, "ends"));
    if (json_is_true(json_object_get(root, "exposed"))) {
        hm_doctor_problem(doctor,
                          "a revoked machine has the key of the private CA, and can impersonate "
                          "every name in %s until you replace the root. If the machine was not "
                          "compromised, run `hivemind https root --zone %s --keep` instead",
                          zone, zone);
        suggest_replacement(doctor, zone);
    }
    if (json_is_false(json_object_get(root, "readable"))) {
        hm_doctor_problem(doctor,
                          "nginx cannot decrypt the key of the private CA of %s, so no certificate "
                          "is issued or renewed",
                          zone);
        hm_doctor_fix(doctor, "hivemind help private-ca  # restore the file nginx-keys, or replace "
                              "the root");
    } else if (json_is_false(json_object_get(root, "in_backup"))) {
        hm_doctor_note(doctor,
                       "no control node runs nginx, so their backups cannot restore the private CA "
                       "of %s. Also back up one nginx machine: see `hivemind help backup`",
                       zone);
    }
    json_int_t begins_s = json_integer_value(json_object_get(root, "begins"));
    if (begins_s > (json_int_t)(hm_wall_ms() / 1000)) {
        hm_doctor_problem(doctor,
                          "the root of the private CA of %s is not valid before %.10s, so no "
                          "certificate is issued or renewed",
                          zone, HM_TIME_TEXT(1000 * (uint64_t)begins_s));
        hm_doctor_fix(doctor, "date  # check the clock first");
        hm_doctor_fix(doctor,
                      "hivemind help private-ca  # if the clock is correct, replace the root");
    }
    if (ends_s < (json_int_t)(hm_wall_ms() / 1000) + EXPIRY_MARGIN_S) {
        hm_doctor_problem(doctor, "the root of the private CA of %s is valid only until %.10s",
                          zone, HM_TIME_TEXT(1000 * (uint64_t)ends_s));
        suggest_replacement(doctor, zone);
    }
}

void hm_check_private_ca(struct hm_doctor *doctor)
{
    json_auto_t *roots = hm_doctor_query_role(doctor, HM_NGINX_ROLE, HM_NGINX_REQUEST_ROOTS);
    for (size_t i = 0; i < json_array_size(roots); i++) {
        const json_t *root = json_array_get(roots, i);
        const char *zone = hm_json_text_at(root, "zone");
        if (hm_name_is_domain(hm_bytes_of_text(zone))) {
            check_root(doctor, root, zone);
        }
    }
}
