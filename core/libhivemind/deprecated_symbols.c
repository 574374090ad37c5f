/* Exports the functions of hivemind/deprecated.h that belong to libhivemind. */
#include <hivemind/log.h>

void hivemind_lost(struct hivemind_server *server, const char *address)
{
    hivemind_report_disconnect(server, address);
}
