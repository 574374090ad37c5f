/* Nodes that do not load the store module must use the module's role name and request numbers. */
#include "core/node/runtime/store_requests.h"
#include "modules/roles/store/messages.h"
#include "tests/unit/test.h"

_Static_assert(HM_NODE_STORE_WRITE == HM_STORE_REQUEST_WRITE, "the number of a write");
_Static_assert(HM_NODE_STORE_STATUS == HM_STORE_REQUEST_STATUS, "the number of a status request");
_Static_assert(HM_NODE_STORE_REMOTE_WRITE == HM_STORE_REMOTE_WRITE, "the number of a remote write");

TEST(test_the_core_uses_the_role_name_of_the_store)
{
    assert_string_equal(HM_NODE_STORE_ROLE, HM_STORE_ROLE);
}
