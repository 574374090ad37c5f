/* Checks that the guarded blocks of this machine match their definitions and its instances. */
#include "core/io/os/text_file.h"
#include "core/wire/setting_review.h"
#include "modules/commands/nginx/admin.h"
#include "modules/commands/nginx/blocks/application_check.h"
#include "modules/commands/nginx/blocks/block_file.h"
#include "modules/commands/nginx/blocks/directory_overlaps.h"
#include "modules/lib/installer/block_conversion.h"

#include <stdlib.h>
#include <string.h>

struct survey {
    struct hm_doctor *doctor;
    struct hm_block_owner owner;
    struct hm_service_entries entries;
    struct hm_block_files files;
};

static void survey_fini(struct survey *survey)
{
    hm_service_entries_fini(&survey->entries);
    hm_block_files_fini(&survey->files);
}

static bool has_definition(const struct survey *survey, const struct hm_name *service,
                           uint16_t port)
{
    const struct hm_service_entry *entry = hm_service_entries_find(&survey->entries, service, port);
    return entry && entry->block.kind != HM_BLOCK_NONE;
}

static void fix_by_reload(struct hm_doctor *doctor)
{
    if (strcmp(doctor->file, HM_DOCTOR_FILE) == 0) {
        hm_doctor_fix(doctor, "hivemind reload");
    } else {
        hm_doctor_fix(doctor, "hivemind reload -c %s", doctor->file);
    }
}

/* ---- blocks with a definition ---- */

static void check_definition(const struct survey *survey, const struct hm_service_entry *entry)
{
    struct hm_doctor *doctor = survey->doctor;
    const struct hm_block_definition *block = &entry->block;
    const struct hm_conf_origin *origin = &entry->node->origin;
    const struct hm_block_file *file =
        HM_FIND(survey->files.items, survey->files.count, one,
                one->port == block->port && hm_name_equal_nocase(&one->service, &block->service));
    if (!file) {
        hm_doctor_problem(doctor,
                          "%s:%u defines service %s on port %u, but nginx has no `server` block "
                          "for the service",
                          origin->file, origin->line, block->service.text, block->port);
        fix_by_reload(doctor);
        return;
    }
    HM_LOCAL(hm_buf, existing);
    HM_LOCAL(hm_buf, wanted);
    HM_LOCAL(hm_buf, probe_path);
    const struct hm_block_owner owner = hm_block_file_owner(file, &survey->owner);
    hm_block_file_generate(block, &owner, &wanted, &probe_path);
    (void)hm_text_read(file->path, &existing);
    const enum hm_block_file_state state =
        hm_block_file_compare(hm_buf_view(&existing), hm_buf_view(&wanted));
    if (state == HM_BLOCK_FILE_CUSTOMIZED) {
        hm_doctor_note(doctor,
                       "%s was edited, so no change of service %s and no upgrade can replace it",
                       file->path, block->service.text);
    } else if (state != HM_BLOCK_FILE_CURRENT) {
        hm_doctor_problem(doctor, "%s differs from the definition of service %s in %s:%u",
                          file->path, block->service.text, origin->file, origin->line);
        if (state == HM_BLOCK_FILE_CONFLICTING) {
            hm_doctor_fix(doctor, "mv %s %s.old  # the new block lacks the edits of this file",
                          file->path, file->path);
        }
        fix_by_reload(doctor);
    }
    hm_check_block_application(doctor, block, hm_buf_text(&probe_path));
}

static void check_definitions(const struct survey *survey)
{
    HM_EACH(survey->entries.items, survey->entries.count, entry) {
        if (entry->block.kind != HM_BLOCK_NONE && !entry->is_superseded) {
            check_definition(survey, entry);
        }
    }
    HM_EACH(survey->files.items, survey->files.count, file) {
        if (file->config_file[0] && !has_definition(survey, &file->service, file->port)) {
            hm_doctor_problem(survey->doctor,
                              "%s serves port %u, but the configuration no longer defines service "
                              "%s there",
                              file->path, file->port, file->service.text);
            fix_by_reload(survey->doctor);
        }
    }
}

/* ---- blocks of release 3.0 ---- */

static bool is_block_of(const struct hm_block_file *file, const struct hm_instance_view *instance)
{
    return file->port == instance->addr.port &&
           file->kind == hm_block_kind_of_tags(instance->tags, instance->tags_count) &&
           hm_name_equal_nocase(&file->service, &instance->service);
}

static void add_fix(struct hm_doctor *doctor, const struct hm_name *service, uint16_t port,
                    enum hm_block_kind kind)
{
    const struct hm_block_template *template = hm_block_get_template(kind);
    hm_doctor_fix(doctor,
                  "hivemind withdraw %s %u  # deletes the registration and any nginx file of it; "
                  "or repeat `hivemind announce` with %s %s",
                  service->text, port, template->option, template->value);
}

static void note_conversion(const struct survey *survey, const struct hm_block_file *file,
                            const struct hm_instance_view *instance)
{
    const struct hm_service service = {.name = instance->service,
                                       .port = file->port,
                                       .weight = instance->weight,
                                       .tags = instance->tags,
                                       .tags_count = instance->tags_count,
                                       .vhosts = instance->vhosts,
                                       .vhosts_count = instance->vhosts_count};
    HM_LOCAL(hm_buf, command);
    hm_block_write_conversion(&service, file->path, &survey->entries, &command);
    hm_doctor_note(survey->doctor,
                   "service %s on port %u has an nginx block of release 3.0, which no backup "
                   "contains and no upgrade corrects. Once you no longer need a rollback, run as "
                   "root: %s",
                   file->service.text, file->port, hm_buf_text(&command));
}

static void check_instances(const struct survey *survey, const struct hm_instances_reply *own)
{
    struct hm_doctor *doctor = survey->doctor;
    HM_EACH(survey->files.items, survey->files.count, file) {
        if (file->config_file[0] || has_definition(survey, &file->service, file->port)) {
            continue;
        }
        const struct hm_instance_view *instance =
            HM_FIND(own->instances, own->instances_count, one, is_block_of(file, one));
        if (instance) {
            note_conversion(survey, file, instance);
        } else {
            hm_doctor_problem(doctor, "%s serves port %u, but service %s is not announced there",
                              file->path, file->port, file->service.text);
            add_fix(doctor, &file->service, file->port, file->kind);
        }
    }
    HM_EACH(own->instances, own->instances_count, instance) {
        enum hm_block_kind kind = hm_block_kind_of_tags(instance->tags, instance->tags_count);
        if (kind != HM_BLOCK_NONE &&
            !has_definition(survey, &instance->service, instance->addr.port) &&
            !HM_FIND(survey->files.items, survey->files.count, file, is_block_of(file, instance))) {
            hm_doctor_problem(doctor,
                              "service %s was announced on port %u with %s, but nginx has no "
                              "`server` block for the service",
                              instance->service.text, instance->addr.port,
                              hm_block_get_template(kind)->option);
            add_fix(doctor, &instance->service, instance->addr.port, kind);
        }
    }
}

/* ---- the check ---- */

static void note_shared_directories(struct hm_doctor *doctor, const struct hm_name *host)
{
    HM_LOCAL(hm_buf, body);
    hm_buf_printf(&body, "%s 0\n", host->text);
    if (hm_directory_overlaps_list(&doctor->client, 0, &body)) {
        hm_doctor_note_review(doctor, HM_SHARED_DIRECTORIES_REQUEST, hm_buf_view(&body));
    }
}

void hm_check_nginx_blocks(struct hm_doctor *doctor)
{
    HM_AUTO_FREE char *file = realpath(doctor->file, nullptr);
    if (!file || !doctor->has_settings || !hm_doctor_has_role(doctor, "host")) {
        return;
    }
    HM_LOCAL(hm_buf, socket);
    HM_LOCAL(hm_conf_errors, errors);
    HM_LOCAL(survey, survey);
    const struct hm_nginx_files nginx = hm_nginx_locate_files();
    hm_node_paths_find_control(doctor->file, &socket);
    survey.doctor = doctor;
    survey.owner = (struct hm_block_owner){file, hm_buf_text(&socket), doctor->pid};
    hm_service_entries_read(doctor->settings.root, &survey.entries, &errors);
    hm_block_files_list(&nginx, &survey.owner, &survey.files);
    check_definitions(&survey);

    struct hm_message reply;
    if (doctor->lacks_catalog ||
        !hm_doctor_query(doctor, &HM_MSG(own_instances_query), HM_MSG_instances_reply, &reply) ||
        reply.instances_reply.status != HM_OK) {
        return;
    }
    const struct hm_instances_reply *own = &reply.instances_reply;
    check_instances(&survey, own);
    if (own->instances_count) {
        note_shared_directories(doctor, &own->instances[0].host);
    }
}
