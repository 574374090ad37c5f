#!/bin/sh
# expect_failure.sh PROGRAM: succeeds if the program exists and fails.
[ -x "$1" ] && ! "$1"
