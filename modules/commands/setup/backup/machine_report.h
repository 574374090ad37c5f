/* What a restore tells the operator about the files of a machine's archive. Everything goes to
 * standard output. */
#pragma once

#include "modules/commands/setup/backup/archived_settings.h"

/* Where a restore unpacks the archive. */
#define HM_MACHINE_RESTORED "/etc/hivemind.restored"

/* Returns true for a member that belongs in /etc/hivemind or in nginx's hivemind.d. The settings of
 * the backup itself and the generated service of nginx are never installed. */
[[nodiscard]] bool hm_machine_member_is_installable(const struct hm_machine_member *member);
/* Appends the directory of this machine that corresponds to an area. */
void hm_machine_area_locate(enum hm_machine_area area, struct hm_buf *out);

/* Lists the files of the archive, without their content. */
void hm_machine_report_members(const struct hm_machine_archive *archive);
/* After an installation: lists the former links, and the commands, paths and plugins that the
 * installed files name. */
void hm_machine_report_installed(const struct hm_machine_archive *archive,
                                 const struct hm_archived_settings *settings);
/* Lists the lines of the installed files that have the former machine's address, and the public
 * address that does not apply at the new `address`. */
void hm_machine_report_address(const struct hm_machine_archive *archive,
                               const struct hm_addr *address, bool has_public_address);
/* Lists the files that this machine lacks or has in another version, the commands that recreate
 * the blocks of release 3.0, and the former destination of the backups. */
void hm_machine_report_differences(const struct hm_machine_archive *archive);
/* After a failed setup: names the installed files of nginx, which may be the cause. */
void hm_machine_report_failure(const struct hm_machine_archive *archive);

/* Return the content of the former machine's generated nginx files; empty if it had none. */
struct hm_bytes hm_machine_get_nginx_node(const struct hm_machine_archive *archive);
struct hm_bytes hm_machine_get_nginx_sites(const struct hm_machine_archive *archive);
