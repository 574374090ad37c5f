"""lint.py [FILE..]: runs clang-tidy on the product's C files, shellcheck on shell scripts and pyflakes on Python files. Exits
with 1 if a linter reports anything. The default is every file that git does not ignore. The product must be built in build/."""

import concurrent.futures
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[1]


def list_tree():
    """Uses an empty repository, so that .gitignore also applies in an unpacked archive."""
    with tempfile.TemporaryDirectory() as repository:
        subprocess.run(["git", "init", "--quiet", "--bare", repository], check=True)
        names = subprocess.check_output(["git", "--git-dir", repository, "--work-tree", ROOT, "ls-files", "--others", "--exclude-standard"],
                                        cwd=ROOT, text=True)
    return [ROOT / name for name in names.splitlines() if (ROOT / name).is_file()]


def read_compile_commands():
    """Returns one entry for each source file of the product. clang-tidy would check a file again for each further entry."""
    entries = {}
    for entry in json.loads((ROOT / "build/compile_commands.json").read_text(encoding="utf-8")):
        if "tests" not in pathlib.Path(entry["output"]).parts:
            entries.setdefault(pathlib.Path(entry["directory"], entry["file"]).resolve(), entry)
    return entries


def choose_script_linter(path):
    """Returns the command that checks a script, or None for another file."""
    with path.open("rb") as file:
        first_line = file.readline()
    if path.suffix == ".py" or re.match(rb"#!.*python", first_line):
        return ("pyflakes3",)
    if re.match(rb"#!.*\b(ba)?sh\b|# shellcheck", first_line):
        return ("shellcheck", "--severity=warning")
    if path.suffix == ".sh":  # embedded in a program or in another script
        return ("shellcheck", "--severity=warning", "--shell=sh")
    return None


def run_linter(command):
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if result.returncode != 0:
        print(result.stdout, flush=True)
    return result.returncode == 0


def main():
    paths = [pathlib.Path(name).resolve() for name in sys.argv[1:]] or list_tree()
    entries = read_compile_commands()
    sources, scripts = [], {}
    for path in paths:
        if not path.is_file():
            sys.exit(f"lint: {path} is not a file")
        if path in entries:
            sources.append(path)
        elif linter := choose_script_linter(path):
            scripts.setdefault(linter, []).append(path)
    with tempfile.TemporaryDirectory() as database, concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        pathlib.Path(database, "compile_commands.json").write_text(json.dumps(list(entries.values())), encoding="utf-8")
        commands = [[*linter, *files] for linter, files in scripts.items()]
        # Compiler warnings are left to the builds.
        commands += [["clang-tidy-22", "--quiet", "-p", database, "--extra-arg=-w", path] for path in sources]
        is_clean = all(list(pool.map(run_linter, commands)))
    print(f"lint: {'passed' if is_clean else 'failed'}, {len(sources)} C files and {sum(map(len, scripts.values()))} scripts")
    return 0 if is_clean else 1


if __name__ == "__main__":
    sys.exit(main())
