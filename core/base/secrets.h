/* Redacts secrets from messages. */
#pragma once

#include "core/base/bytes.h"

/* Appends `text`, replacing anything that looks like a misplaced secret with "(hidden)". This
 * matches runs of 32 or more hex or base64 characters, such as a cluster key, join token or TSIG
 * secret, but not node ids. Use it for messages that are logged or displayed. */
void hm_hide_secrets(struct hm_buf *out, const char *text);
