"""The root of the source tree and the build directory, for tests in any folder."""

import os
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("HIVEMIND_BUILD") or ROOT / "build").resolve()
# A build of the same sources without sanitizers, if there is one.
PLAIN_BUILD = pathlib.Path(os.environ.get("HIVEMIND_PLAIN_BUILD") or BUILD).resolve()
NGINX_MODULE = pathlib.Path(os.environ.get("HIVEMIND_NGINX_MODULE") or BUILD / "nginx" / "ngx_hivemind.so").resolve()
CLOCK_LIBRARY = os.environ.get("HIVEMIND_CLOCK_LIBRARY", BUILD / "tests" / "system" / "clock.so")
INCLUDE_FLAGS = [f"-I{ROOT}", f"-I{ROOT}/core/include", f"-I{BUILD}/core/include"]
