/* Moved to the public API. */
#pragma once

#include "core/wire/message.h"

#include <hivemind/records.h>
