/* Log entries and the state machine interface. Modules include hivemind/machine.h instead. */
#pragma once

#include "core/wire/message.h"

#include <hivemind/machine.h>
