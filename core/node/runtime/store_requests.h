/* The part of the store's protocol that a node uses without loading the store module. The module
 * includes only public headers, so modules/roles/store/tests/test_request_numbers.c compares these
 * numbers with the module's numbers at compile time. */
#pragma once

#define HM_NODE_STORE_ROLE         "store"
#define HM_NODE_STORE_WRITE        1u
#define HM_NODE_STORE_STATUS       4u
#define HM_NODE_STORE_REMOTE_WRITE 11u /* a write in an ordered_request */
