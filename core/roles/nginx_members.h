/* Moved to the public API. */
#pragma once

#include "core/roles/records.h"
#include "core/wire/role_request.h"

#include <hivemind/sites.h>
