/* The tag of an instance that serves a directory (`announce --files`). */
#pragma once

#include "core/service/tags.h"

/* Only reports use the tag. It does not make nginx read any file. */
#define HM_FILES_TAG HM_RESERVED_TAG_PREFIX "files"
