"""lint.py [--new | FILE..]: runs the linters, and exits with 1 if a linter reports anything. The default is every file that git
does not ignore, and --new omits the older files (older_files.py). `./build.sh lint` prepares build/ and calls this script.

A new file gets clang-tidy, shellcheck, ESLint or pyflakes, and a new Python file other than a test also gets mypy. Of the
older files, only the product's C files, the shell scripts and the Python files are checked, and mypy checks none."""

import concurrent.futures
import functools
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from older_files import LAST_UNCHECKED_COMMIT, list_older_files
from verdict_cache import VerdictCache

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
BUILD = ROOT / "build"
EXIT_SKIPPED = 77
SOURCES_PER_COMMAND = 20  # the start of clang-tidy takes longer than the check of a typical file

Command = tuple[str, ...]
# Compiler warnings are left to the builds. -H lists the included files.
CLANG_TIDY = ("clang-tidy-22", "--quiet", "--extra-arg=-w", "--extra-arg=-H")
INCLUDE_LINE = re.compile(r"^\.+ (.*)\n", re.M)
PROGRESS_LINE = re.compile(r"^\[\d+/\d+\] Processing file (.*)\.\n", re.M)  # omitted if the command has only one source
ESLINT = (str(BUILD / "eslint/node_modules/.bin/eslint"), "--max-warnings=0", "--config", str(BUILD / "eslint/eslint.config.js"))
MYPY = ("mypy", "--config-file", str(HERE / "mypy.ini"), "--cache-dir", str(BUILD / "mypy"))
PYFLAKES = ("pyflakes3",)
SHELLCHECK = ("shellcheck", "--severity=warning")


def list_tree() -> list[pathlib.Path]:
    names = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT, text=True)
    return [ROOT / name for name in names.split("\0") if (ROOT / name).is_file()]


def is_test_entry(entry: dict[str, str]) -> bool:
    return "tests" in pathlib.Path(entry["output"]).parts


def read_compile_commands() -> dict[pathlib.Path, dict[str, str]]:
    """Returns one entry for each source file, because clang-tidy would check a file again for each further entry. clang-tidy
    derives the options of any other file, such as a header or a fuzzer, from the entry with the most similar path."""
    entries: dict[pathlib.Path, dict[str, str]] = {}
    for entry in sorted(json.loads((BUILD / "compile_commands.json").read_text(encoding="utf-8")), key=is_test_entry):
        entries.setdefault(pathlib.Path(entry["directory"], entry["file"]).resolve(), entry)
    return entries


def choose_linters(path: pathlib.Path, is_new: bool, is_product_source: bool) -> list[Command]:
    if path.suffix in (".c", ".h"):
        is_frozen_header = path.suffix == ".h" and path.is_relative_to(ROOT / "tests/abi")  # a copy of a public header
        return [CLANG_TIDY] if is_product_source or (is_new and not is_frozen_header) else []
    if path.suffix in (".js", ".mjs", ".cjs"):
        return [ESLINT] if is_new else []
    with path.open("rb") as file:
        first_line = file.readline(200)
    if path.suffix == ".py" or re.match(rb"#!.*python", first_line):
        is_test = path.name.startswith("test_") or path.name == "conftest.py"
        return [PYFLAKES, MYPY] if is_new and not is_test else [PYFLAKES]
    if re.match(rb"#!.*\b(ba)?sh\b|# shellcheck", first_line):
        return [SHELLCHECK]
    if path.suffix == ".sh":  # embedded in a program or in another script
        return [(*SHELLCHECK, "--shell=sh")]
    return []


def run_linter(command: Command) -> str | None:
    """Returns the output of a linter that has passed. Otherwise prints the output, and returns None."""
    # mypy finds the support modules where tests/python.sh makes Python find them.
    environment = {**os.environ, "MYPYPATH": os.environ["PYTHONPATH"], "PYTHONPATH": ""}
    result = subprocess.run(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if result.returncode != 0:
        print(INCLUDE_LINE.sub("", result.stdout), flush=True)
        return None
    return result.stdout


@functools.cache
def shorten_path(path: str) -> str:
    """Returns the name of a file that is the same in every clone. A relative `path` starts in the build directory."""
    return os.path.realpath(BUILD / path).removeprefix(f"{ROOT}/")


class ClangTidy:
    """Checks the C files that have changed since they last passed."""

    def __init__(self, entries: dict[pathlib.Path, dict[str, str]], database: str) -> None:
        self.cache = VerdictCache("clang-tidy", ROOT)
        self.database = database
        self.options = {str(path): entry["command"].replace(str(ROOT), "") for path, entry in entries.items()}
        self.all_options = self.cache.hash_inputs("\n".join(self.options.values()), [])
        self.tool = subprocess.check_output([*CLANG_TIDY, "--version"], text=True) + " ".join(CLANG_TIDY)
        pathlib.Path(database, "compile_commands.json").write_text(json.dumps(list(entries.values())), encoding="utf-8")

    def describe_settings(self, source: str) -> str:
        """A file without an entry can get the options of any entry."""
        configurations = [folder / ".clang-tidy" for folder in pathlib.Path(source).parents]
        return "\n".join([self.tool, self.options.get(source, self.all_options),
                          *(file.read_text(encoding="utf-8") for file in configurations if file.exists())])

    def make_batches(self, sources: list[str]) -> list[list[str]]:
        changed = [source for source in sources if not self.cache.has_passed(shorten_path(source), self.describe_settings(source))]
        return [changed[start:start + SOURCES_PER_COMMAND] for start in range(0, len(changed), SOURCES_PER_COMMAND)]

    def check_batch(self, sources: list[str]) -> str | None:
        """Like run_linter()."""
        settings = {source: self.describe_settings(source) for source in sources}
        output = run_linter((*CLANG_TIDY, "-p", self.database, *sources))
        if output is not None:
            parts = PROGRESS_LINE.split(output)[1:] if len(sources) > 1 else [sources[0], output]
            for source, text in zip(parts[::2], parts[1::2]):
                self.cache.record_pass(shorten_path(source), settings[source], map(shorten_path, INCLUDE_LINE.findall(text)))
        return output


def choose_paths(arguments: list[str], older: set[pathlib.Path]) -> list[pathlib.Path]:
    if arguments == ["--new"]:
        return [path for path in list_tree() if path not in older]
    for name in arguments:
        if not os.path.isfile(name):
            sys.exit(f"lint: {name} is not a file")
    return [pathlib.Path(name).resolve() for name in arguments] or list_tree()


def main() -> int:
    try:
        older = list_older_files(ROOT)
    except subprocess.CalledProcessError:
        print(f"skipped: cannot tell which files are new without the commit {LAST_UNCHECKED_COMMIT}; use a complete clone, or run `git fetch --unshallow`")
        return EXIT_SKIPPED
    entries = read_compile_commands()
    files: dict[Command, list[str]] = {}
    for path in choose_paths(sys.argv[1:], older):
        for linter in choose_linters(path, path not in older, path in entries and not is_test_entry(entries[path])):
            files.setdefault(linter, []).append(str(path))
    with tempfile.TemporaryDirectory() as database, concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        runs = [pool.submit(run_linter, (*linter, *names)) for linter, names in files.items() if linter != CLANG_TIDY]
        if CLANG_TIDY in files:
            clang_tidy = ClangTidy(entries, database)
            runs += [pool.submit(clang_tidy.check_batch, batch) for batch in clang_tidy.make_batches(files[CLANG_TIDY])]
    is_clean = all(run.result() is not None for run in runs)
    print(f"lint: {'passed' if is_clean else 'failed'}, {len({name for names in files.values() for name in names})} files")
    return 0 if is_clean else 1


if __name__ == "__main__":
    sys.exit(main())
