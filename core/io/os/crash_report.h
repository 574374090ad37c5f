/* Logs the release and a backtrace when the process crashes. A core dump would contain keys, so
 * this report is the only evidence of a crash. */
#pragma once

/* Handles fatal signals by writing a report to standard error. The process then ends with the same
 * signal. The report has only the names of the thread, of files and of functions, and offsets in
 * those files: no memory contents, registers or absolute addresses.
 *
 * Call this once, in the main thread. A stack overflow is reported only for that thread. A signal
 * that already has a handler, such as a sanitizer's, keeps that handler. */
void hm_crash_report_install(void);
