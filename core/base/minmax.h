/* Moved to the public API. */
#pragma once

#include <hivemind/base.h>
