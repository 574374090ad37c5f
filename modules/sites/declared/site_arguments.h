/* Reads the site files that the arguments of a command name. */
#pragma once

#include "modules/sites/site_file/site_file.h"

#include <hivemind/command.h>

/* Reads all arguments into the empty `file`. An argument is a file, "-" for standard input, or a
 * directory, of which the files *.yaml, *.yml and *.json are read. Prints all errors, and returns
 * the exit code. After an error, `file` must only be freed. */
int hm_site_arguments_read(struct hm_cli *cli, struct hm_site_file *file);
