/* The heap may be corrupt when the handler runs, so nothing here allocates or uses a stream. */
#include "core/io/os/crash_report.h"

#include "core/base/release.h"
#include "core/io/os/journald.h"

#include <hivemind/base.h>

#include <dlfcn.h>
#include <limits.h>
#include <link.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>
#include <unwind.h>

#define FRAMES_MAX        48
#define LINE_BYTES        512
#define STACK_BYTES       (64u << 10)
#define THREAD_NAME_BYTES 16
#define TIMEOUT_S         5

static const int fatal_signals[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP};

static bool logs_to_journal;

/* A code address, and its position in a program or library. */
struct location {
    uintptr_t address;
    const char *file; /* empty: the program itself */
    uintptr_t offset;
};

struct backtrace {
    char program[PATH_MAX];
    unsigned count;
};

__attribute__((format(printf, 1, 2))) static void write_line(const char *format, ...)
{
    char line[LINE_BYTES] = "";
    if (logs_to_journal) {
        snprintf(line, sizeof line, "<%d>", HM_PRIORITY_ERROR);
    }
    size_t size = strlen(line);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line + size, sizeof line - size, format, arguments);
    va_end(arguments);
    size = strlen(line);
    line[size] = '\n';
    (void)!write(STDERR_FILENO, line, size + 1);
}

/* Completes the location, and returns 1, if this file contains the location's address. */
static int match_file(struct dl_phdr_info *file, size_t, void *context)
{
    struct location *location = context;
    uintptr_t offset = location->address - file->dlpi_addr;
    HM_EACH(file->dlpi_phdr, file->dlpi_phnum, segment) {
        if (segment->p_type == PT_LOAD && offset - segment->p_vaddr < segment->p_memsz) {
            location->file = file->dlpi_name;
            location->offset = offset;
            return 1;
        }
    }
    return 0;
}

/* Writes each frame immediately, because unwinding a corrupt stack can fault. */
static _Unwind_Reason_Code write_frame(struct _Unwind_Context *frame, void *context)
{
    struct backtrace *backtrace = context;
    int is_interrupted = 0;
    struct location location = {.address = _Unwind_GetIPInfo(frame, &is_interrupted)};
    if (location.address == 0 || backtrace->count == FRAMES_MAX) {
        return _URC_END_OF_STACK;
    }
    if (!is_interrupted) {
        location.address--; /* a return address can belong to the line after the call */
    }
    unsigned number = backtrace->count++;
    /* An address outside of all files is not printed: it may be data that overwrote the stack. */
    if (!dl_iterate_phdr(match_file, &location)) {
        write_line("  #%u unknown", number);
        return _URC_NO_REASON;
    }
    const char *file = location.file[0] ? location.file : backtrace->program;
    Dl_info symbol;
    if (dladdr((void *)location.address, &symbol) && symbol.dli_sname) {
        write_line("  #%u %s 0x%zx %s", number, file, (size_t)location.offset, symbol.dli_sname);
    } else {
        write_line("  #%u %s 0x%zx", number, file, (size_t)location.offset);
    }
    return _URC_NO_REASON;
}

/* Ends the process if the report blocks, on a full pipe or on a lock of the dynamic linker. */
static void start_timeout(void)
{
    sigset_t timeout;
    sigemptyset(&timeout);
    sigaddset(&timeout, SIGALRM);
    signal(SIGALRM, SIG_DFL);
    pthread_sigmask(SIG_UNBLOCK, &timeout, NULL);
    alarm(TIMEOUT_S);
}

static void report_crash(int number)
{
    static atomic_flag is_reporting = ATOMIC_FLAG_INIT;
    while (atomic_flag_test_and_set(&is_reporting)) {
        pause(); /* the thread that crashed first ends the process */
    }
    start_timeout();
    char thread[THREAD_NAME_BYTES] = "";
    (void)prctl(PR_GET_NAME, thread, 0, 0, 0);
    write_line("hivemind " HM_VERSION " crashed: SIG%s in thread %s. To report the crash, see "
               "`hivemind help troubleshooting`. Backtrace:",
               sigabbrev_np(number), thread);
    struct backtrace backtrace = {0};
    if (readlink("/proc/self/exe", backtrace.program, sizeof backtrace.program - 1) < 0) {
        snprintf(backtrace.program, sizeof backtrace.program, "program");
    }
    _Unwind_Backtrace(write_frame, &backtrace);
    signal(number, SIG_DFL);
    raise(number); /* delivered when this handler returns */
}

void hm_crash_report_install(void)
{
    static uint8_t handler_stack[STACK_BYTES];
    logs_to_journal = hm_journald_reads_stderr();
    stack_t stack;
    if (sigaltstack(NULL, &stack) == 0 && (stack.ss_flags & SS_DISABLE)) {
        stack = (stack_t){.ss_sp = handler_stack, .ss_size = sizeof handler_stack};
        (void)sigaltstack(&stack, NULL);
    }
    struct sigaction action = {.sa_handler = report_crash, .sa_flags = SA_ONSTACK};
    sigfillset(&action.sa_mask);
    HM_EACH(fatal_signals, HM_COUNT(fatal_signals), number) {
        struct sigaction previous;
        if (sigaction(*number, NULL, &previous) == 0 && previous.sa_handler == SIG_DFL) {
            (void)sigaction(*number, &action, NULL);
        }
    }
}
