"""PHP-FPM with one pool, for tests and benchmarks."""

import contextlib
import pathlib
import subprocess
from collections.abc import Iterator

from cluster import until
from requirements import find_php_fpm

POOL = """
[global]
error_log = "{socket}.log"
[www]
user = nobody
group = nogroup
listen = "{socket}"
listen.owner = nobody
listen.mode = 0600
pm = static
pm.max_children = 3
"""


@contextlib.contextmanager
def run_php(socket: pathlib.Path, *options: str) -> Iterator[subprocess.Popen[bytes]]:
    """The pool has the user of the workers in block_machine.py. `options` are those of the program, such as `-n`."""
    config = socket.with_name("fpm.conf")
    config.write_text(POOL.format(socket=socket))
    with subprocess.Popen([find_php_fpm(), "--nodaemonize", "--fpm-config", config, *options], stdin=subprocess.DEVNULL) as process:
        try:
            until("PHP-FPM listens", socket.exists)
            yield process
        finally:
            process.terminate()
