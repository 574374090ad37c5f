/* The limits of keys and sessions of Consul's API. */
#pragma once

/* Maximum number of keys, including deleted keys in their lock delay. */
#define HM_KEYS_MAX                  4096u
#define HM_KEYS_BYTES_MAX            (4u << 20) /* maximum size of all keys and values together */
#define HM_KEY_BYTES_MAX             512u       /* maximum size of a key's name */
#define HM_KEY_VALUE_BYTES_MAX       (32u << 10)
#define HM_KEY_OPERATIONS_MAX        64u /* maximum operations in a transaction */
#define HM_KEY_TRANSACTION_BYTES_MAX (512u << 10)
#define HM_KEY_SESSIONS_MAX          1024u
