/* Checks that the guarded blocks of this machine match its instances, which a restore or a
 * `withdraw` without root can separate. */
#include "core/wire/setting_review.h"
#include "modules/commands/nginx/admin.h"
#include "modules/commands/nginx/blocks/block_file.h"
#include "modules/commands/nginx/blocks/directory_overlaps.h"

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
    struct hm_message reply;
    if (!hm_doctor_has_role(doctor, "host") || doctor->lacks_catalog ||
        !hm_doctor_query(doctor, &HM_MSG(own_instances_query), HM_MSG_instances_reply, &reply) ||
        reply.instances_reply.status != HM_OK) {
        return;
    }
    const struct hm_instances_reply *own = &reply.instances_reply;
    const struct hm_nginx_files nginx = hm_nginx_locate_files();
    HM_LOCAL(hm_block_files, files);
    hm_block_files_list(&nginx, &doctor->client, &files);
    HM_EACH(files.items, files.count, file) {
        if (!HM_FIND(own->instances, own->instances_count, instance, is_block_of(file, instance))) {
            hm_doctor_problem(doctor, "%s serves port %u, but service %s is not announced there",
                              file->path, file->port, file->service.text);
            add_fix(doctor, &file->service, file->port, file->kind);
        }
    }
    HM_EACH(own->instances, own->instances_count, instance) {
        enum hm_block_kind kind = hm_block_kind_of_tags(instance->tags, instance->tags_count);
        if (kind != HM_BLOCK_NONE &&
            !HM_FIND(files.items, files.count, file, is_block_of(file, instance))) {
            hm_doctor_problem(doctor,
                              "service %s was announced on port %u with %s, but nginx has no "
                              "`server` block for the service",
                              instance->service.text, instance->addr.port,
                              hm_block_get_template(kind)->option);
            add_fix(doctor, &instance->service, instance->addr.port, kind);
        }
    }
    if (own->instances_count) {
        note_shared_directories(doctor, &own->instances[0].host);
    }
}
