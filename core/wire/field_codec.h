/* Moved to the public API. */
#pragma once

#include "core/base/assert.h"
#include "core/wire/message.h"
