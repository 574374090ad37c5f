"""The root of the source tree and the build directory, for tests in any folder."""

import os
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("HIVEMIND_BUILD") or ROOT / "build").resolve()
NGINX_MODULE = pathlib.Path(os.environ.get("HIVEMIND_NGINX_MODULE") or BUILD / "nginx" / "ngx_hivemind.so").resolve()
CLOCK_LIBRARY = os.environ.get("HIVEMIND_CLOCK_LIBRARY", BUILD / "tests" / "system" / "clock.so")
