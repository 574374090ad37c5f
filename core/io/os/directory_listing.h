/* Automatic cleanup for directory streams. */
#pragma once

#include <dirent.h>
#include <errno.h>

static inline void hm_listing_close(DIR **listing)
{
    int why = errno;
    if (*listing) {
        closedir(*listing);
    }
    errno = why;
}

/* Declares a DIR pointer, which may be NULL, that is closed at the end of the block. */
#define HM_LISTING(name, opened) DIR *name __attribute__((cleanup(hm_listing_close))) = (opened)
