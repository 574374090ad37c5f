"""python_batches.py OUTPUT PYTEST-ARGUMENT..: writes the selected Python tests to OUTPUT, as a JSON list of batches
{name, tests, is_exclusive, needs_preparation}. A batch needs preparation if it boots machines, or may use the previous
release. A file that cannot be imported is a batch too, which fails when it runs."""

import collections
import fcntl
import json
import pathlib
import sys

import pytest


class BatchCollector:
    def __init__(self):
        self.batches = []

    def pytest_collectreport(self, report):
        if report.failed:
            self.batches.append({"name": report.nodeid, "tests": [report.nodeid], "is_exclusive": False, "needs_preparation": False})

    def pytest_collection_finish(self, session):
        isolation = session.config.pluginmanager.get_plugin("isolation")
        batches = []
        for is_exclusive in False, True:
            items = [item for item in session.items if isolation.runs_alone(item) == is_exclusive]
            batches += [(batch, is_exclusive) for batch in isolation.make_batches(items)]
        batch_counts = collections.Counter(isolation.file_of(batch[0]) for batch, _ in batches)
        for batch, is_exclusive in batches:
            file = isolation.file_of(batch[0])
            name = pathlib.Path(file).name
            if batch_counts[file] > 1:
                name += f"::{batch[0].name}" + (f" and {len(batch) - 1} more" if len(batch) > 1 else "")
            self.batches.append({"name": name, "tests": [item.nodeid for item in batch], "is_exclusive": is_exclusive,
                                 "needs_preparation": any(isolation.has_marker(batch, marker) for marker in ("machines", "full", "long"))})


def main(output, *arguments):
    collector = BatchCollector()
    # The first collection rewrites and caches the assertions of all files. Concurrent collections would repeat that work.
    with open(__file__, "rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        status = pytest.main(["--collect-only", "-qq", "--continue-on-collection-errors", *arguments], plugins=[collector])
    if status not in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED, pytest.ExitCode.NO_TESTS_COLLECTED):
        sys.exit(status)
    pathlib.Path(output).write_text(json.dumps(collector.batches), encoding="utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])
