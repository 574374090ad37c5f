#!/bin/sh
# exe_wrapper.sh PROGRAM [ARGUMENT..]: runs a compiled program, in a cross build under the emulator. Meson does not apply
# the emulator to a program that a script starts, but passes its command line, quoted for a shell, in the environment.
eval "exec ${MESON_EXE_WRAPPER:-} \"\$@\""
