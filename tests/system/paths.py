"""The root of the source tree and the build directory, for tests in any folder."""

import os
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("HIVEMIND_BUILD") or ROOT / "build").resolve()
# A build of the same sources without sanitizers, if there is one.
PLAIN_BUILD = pathlib.Path(os.environ.get("HIVEMIND_PLAIN_BUILD") or BUILD).resolve()
# The build of the nginx modules. A build with sanitizers also has its own nginx (nginx_program.py).
NGINX_BUILD = pathlib.Path(os.environ.get("HIVEMIND_NGINX_BUILD") or BUILD).resolve()
NGINX_MODULE = NGINX_BUILD / "ngx_hivemind" / "ngx_hivemind.so"
NGINX_STREAM_MODULE = NGINX_BUILD / "ngx_hivemind" / "ngx_stream_hivemind.so"
CLOCK_LIBRARY = os.environ.get("HIVEMIND_CLOCK_LIBRARY", BUILD / "tests" / "system" / "clock.so")
INCLUDE_FLAGS = [f"-I{ROOT}", f"-I{ROOT}/core/include", f"-I{BUILD}/core/include"]


def find_modules(tree=ROOT):
    """Returns {name: folder} for the modules of a source tree, without the DNS plugins."""
    return {readme.parent.name: readme.parent for readme in sorted(tree.glob("modules/*/*/README.md")) if readme.parts[-3] != "dns"}
