/* Directories that are listed with readdir(). */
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

/* A directory as opendir() gives it, or NULL. It is closed where the block ends. */
#define HM_LISTING(name, opened) DIR *name __attribute__((cleanup(hm_listing_close))) = (opened)
