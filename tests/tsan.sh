#!/usr/bin/env bash
# Runs the threaded parts under ThreadSanitizer, after `./build.sh build tsan`: the DNS server, the disk thread,
# libhivemind, the HTTP server and the store.
set -euo pipefail
cd "$(dirname "$0")/.."
unit_tests=(dns_module dns_name_table dns_server dns_writer embed_closing http_server io_disk thread_queue)
system_tests=(
    modules/roles/http/tests/test_http.py::test_a_stop_ends_waiting_requests_immediately
    modules/roles/store/tests/test_store.py::test_rows_are_read_and_written_over_http
)
export HIVEMIND_BUILD=build-tsan TSAN_OPTIONS="suppressions='$PWD/tests/tsan.supp'"
meson test -C build-tsan --timeout-multiplier 5 --print-errorlogs "${unit_tests[@]}"
tests/python.sh -m pytest "${system_tests[@]}"
