/* Terminal prompts for confirmations and secrets. */
#include "core/plugin_host/command_line/cli.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

bool hm_prompt_confirm(const struct hm_invocation *invocation)
{
    char line[16] = "";
    if (hm_invocation_option(invocation, 'y')) {
        return true;
    }
    fflush(stdout);                            /* shows the plan first, even if stdout is a pipe */
    fputs("Type 'yes' to continue: ", stderr); /* stdout is for the result */
    if (!fgets(line, sizeof line, stdin)) {
        fputc('\n', stderr); /* ends the line at end of file */
        line[0] = '\0';
    }
    if (strcmp(line, "yes\n") != 0) {
        hm_print_error("canceled; nothing was changed. Use --yes to skip the confirmation");
        return false;
    }
    return true;
}

static struct termios saved_terminal; /* the original terminal settings, for the signal handler */

/* Restores the terminal's echo, which not every shell does after an interrupted command. */
static void on_end(int signal)
{
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &saved_terminal);
    (void)raise(signal);
}

bool hm_prompt_read_secret(const char *what, char *out, size_t size)
{
    const struct sigaction end = {.sa_handler = on_end, .sa_flags = (int)SA_RESETHAND};
    bool types = tcgetattr(STDIN_FILENO, &saved_terminal) == 0;
    if (types) {
        struct termios hidden = saved_terminal;
        hidden.c_lflag &= ~(tcflag_t)ECHO;
        (void)sigaction(SIGINT, &end, NULL);
        (void)sigaction(SIGTERM, &end, NULL);
        fprintf(stderr, "Enter the %s (input is hidden): ", what);
        (void)tcsetattr(STDIN_FILENO, TCSANOW, &hidden);
    }
    bool taken = fgets(out, (int)size, stdin) != NULL;
    if (types) {
        (void)tcsetattr(STDIN_FILENO, TCSANOW, &saved_terminal);
        fputc('\n', stderr);
    }
    if (!taken) {
        hm_print_error("cannot read the %s from standard input%s%s", what,
                       ferror(stdin) ? ": " : "", ferror(stdin) ? strerror(errno) : "");
    }
    return taken;
}
