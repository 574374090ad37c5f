/* The test vectors in docs/internals/wire-format.md. They were computed from that specification
 * without libsodium. */
#pragma once

#include "core/base/bytes.h"

/* Returns a vector, which stays valid until the program ends. Fails the test if it is missing. */
struct hm_bytes read_vector(const char *name);
/* Fails the test unless the vector equals `data`. */
void expect_vector(const char *name, const uint8_t *data, size_t size);
