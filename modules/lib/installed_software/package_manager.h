/* The machine's package manager, for the commands that error messages and `doctor` suggest. */
#pragma once

#include "core/base/bytes.h"

/* Upgrades every installed Hivemind package, also if the new release has new dependencies. */
#define HM_PACKAGE_UPGRADE_COMMAND "apt-get install -y --only-upgrade '*hivemind*'"

/* Returns the command that installs the packages whose names follow it, such as "dnf install -y".
 * For an unknown package manager, returns the start of a shell comment. The text is static. */
const char *hm_package_find_install_command(void);

/* Returns true if a Debian package is installed. Returns false on machines without dpkg. */
bool hm_package_is_installed(const char *name);

/* Appends Hivemind's installed Debian packages to `out`, as in "hivemind 1.1.0,
 * hivemind-lite 1.2.0". Returns true if their releases differ. A suffix of a version, such as +b1,
 * is ignored. Returns false on machines without dpkg. */
bool hm_package_find_mixed_releases(struct hm_buf *out);
