/* Health checks that are lost with their machine. The replicated state contains the checks in tags,
 * but never a check from a configuration file, which can be a command. */
#pragma once

#include "core/service/tags/check_tag.h"

/* Replaces the lost check of a restored instance. Nothing reports a result for this check, so the
 * instance receives no traffic, even after a rollback to an earlier release. */
#define HM_LOST_CHECK_TAG HM_CHECK_TAG "told id=lost-in-restore"
/* Marks a service that has a check in its configuration file as well as checks in its tags. */
#define HM_CONFIGURED_CHECK_TAG HM_RESERVED_TAG_PREFIX HM_CHECK_TAG "configured"

/* Returns true if the tag is one of the two tags above, which are not settings of the user. */
bool hm_lost_check_is_marker(const char *tag);
/* Returns true if a tag of the service describes a check other than `none`. */
bool hm_service_has_tag_check(const struct hm_service *service);
/* Returns true if the service has HM_LOST_CHECK_TAG. */
bool hm_service_has_lost_check(const struct hm_service *service);
/* Returns true if a service of a host config has a check that its tags do not describe. */
bool hm_service_has_unreplicated_check(const struct hm_service *service);

/* Appends the `hivemind announce` command for a service of a host config, without a newline. An
 * unreplicated check becomes `--check CHECK`, and a directory becomes `--files DIR` with a shell
 * comment. The operator must complete both. All values are quoted for the shell, because root runs
 * the command and another host wrote the service. */
void hm_service_write_announce_command(const struct hm_service *service, struct hm_buf *out);
