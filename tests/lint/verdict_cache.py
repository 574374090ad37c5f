"""Remembers which files have passed a slow tool, so that a later run in any clone checks only what has changed. The records
are in the directory of the compiler cache that $HIVEMIND_CCACHE names. Without that variable, every file is checked."""

import contextlib
import hashlib
import os
import pathlib
import subprocess
import time
import typing


class VerdictCache:
    """Has one record for each file: a digest, and the names of the files that the tool has read. A name is absolute, or relative
    to the root of the tree. `settings` is everything else that the verdict depends on, such as the tool's version and options."""

    def __init__(self, tool: str, root: pathlib.Path) -> None:
        self.root = root
        self.start_time = time.time()
        self.file_digests: dict[str, str] = {}
        self.directory: pathlib.Path | None = None
        if ccache := os.environ.get("HIVEMIND_CCACHE"):
            cache_directory = subprocess.check_output([ccache, "--get-config", "cache_dir"], text=True).strip()
            self.directory = pathlib.Path(cache_directory, "hivemind", tool)

    def hash_inputs(self, settings: str, inputs: typing.Iterable[str]) -> str:
        digest = hashlib.sha256(settings.encode())
        for name in inputs:
            if name not in self.file_digests:
                self.file_digests[name] = hashlib.sha256((self.root / name).read_bytes()).hexdigest()
            digest.update(f"\0{name}\0{self.file_digests[name]}".encode())
        return digest.hexdigest()

    def has_passed(self, name: str, settings: str) -> bool:
        """Returns True if the file has passed with these settings, and none of its inputs has changed since."""
        if self.directory:
            with contextlib.suppress(OSError):
                digest, *inputs = (self.directory / name.replace("/", "%")).read_text(encoding="utf-8").split("\n")
                return digest == self.hash_inputs(settings, inputs)
        return False

    def record_pass(self, name: str, settings: str, includes: typing.Iterable[str] = ()) -> None:
        """Records nothing if an input has changed during this run, because the tool may have read the older text."""
        inputs = sorted({name, *includes})
        with contextlib.suppress(OSError):
            if self.directory and all((self.root / file).stat().st_ctime < self.start_time for file in inputs):
                self.directory.mkdir(parents=True, exist_ok=True)
                record = "\n".join([self.hash_inputs(settings, inputs), *inputs])
                (self.directory / name.replace("/", "%")).write_text(record, encoding="utf-8")
