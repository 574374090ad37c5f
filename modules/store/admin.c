/* The hook of role store for `hivemind leave`. */
#include "modules/store/messages.h"

#include <hivemind/admin.h>

#define COMMIT_MS 10000 /* the role waits for the commit of each change */

/* Removes the node's replicas from their datasets. A request without a body removes one replica,
 * and fails with HM_NOT_READY if no other node has the replica's rows. */
static void remove_replicas(struct hm_admin_call *call)
{
    struct hm_cli_reply reply;
    do { /* HM_BAD_ARGUMENT: the dataset was changed concurrently */
        (void)hm_admin_request(call, HM_STORE_REQUEST_MANAGE, NULL, 0, COMMIT_MS, &reply);
    } while (reply.status == HM_OK || reply.status == HM_BAD_ARGUMENT);
    if (reply.status == HM_NOT_READY) {
        hm_admin_problem(call, "%s", reply.reason);
    }
}

const struct hm_admin hm_store_admin = {.abi = HM_ADMIN_ABI, .before_leave = remove_replicas};
