/* The file ROLE-keys, in which a node stores the shared secrets of a role
 * (core/role_support/shared_secret.h). The file has only the secrets, newest first. */
#pragma once

#define HM_SHARED_SECRET_BYTES 32u
/* Maximum number of secrets, including old secrets; the oldest is evicted. */
#define HM_SHARED_SECRETS_MAX 64u
