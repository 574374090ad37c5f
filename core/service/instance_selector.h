/* Selectors: the service, port and address of a message change_instance. The text of a selector has
 * the arguments of `hivemind undrain`: "SERVICE [PORT] [--address IP]". */
#pragma once

#include "core/wire/message.h"

/* Returns true if the port and the address of a selector match the instance. */
[[nodiscard]] bool hm_instance_selector_matches(const struct hm_change_instance *selector,
                                                const struct hm_instance_view *instance);
/* Appends the text. The selector must have a service. */
void hm_instance_selector_write(const struct hm_change_instance *selector, struct hm_buf *out);
/* Parses a text with a port. Returns false, with `out` unchanged, if the text is malformed. */
[[nodiscard]] bool hm_instance_selector_read(struct hm_bytes text, struct hm_change_instance *out);
