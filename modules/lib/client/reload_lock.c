#include "modules/lib/client/reload_lock.h"

#include "core/plugin_host/command_line/cli.h"

#include <hivemind/system.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define LOCK_FILE "/run/hivemind-blocks.lock"

static constexpr uint32_t wait_ms = 60'000;
static constexpr int poll_ms = 20;

int hm_reload_lock_take()
{
    /* Only root can open the file, so no other user can block a reload. */
    int fd = open(LOCK_FILE, O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) {
        hm_print_error("cannot open " LOCK_FILE ": %s", strerror(errno));
        return -1;
    }
    for (hm_ms end = hm_now_ms() + wait_ms; hm_now_ms() < end; (void)poll(nullptr, 0, poll_ms)) {
        if (flock(fd, LOCK_EX | LOCK_NB) == 0) {
            return fd;
        }
    }
    (void)close(fd);
    hm_print_error("another command has been changing the services of this machine for a minute. "
                   "Run `lslocks` to find the holder of " LOCK_FILE ", then repeat the command");
    return -1;
}
