"""Tells the files that existed before CI ran the linters from new files. A moved file keeps its age."""

import pathlib
import subprocess

LAST_UNCHECKED_COMMIT = "c97259da3"


def run_git(root: pathlib.Path, *arguments: str) -> list[str]:
    return subprocess.run(["git", "-C", root, "-c", "core.quotePath=false", *arguments], capture_output=True, text=True, check=True).stdout.splitlines()


def list_older_files(root: pathlib.Path, commit: str = LAST_UNCHECKED_COMMIT) -> set[pathlib.Path]:
    """Returns the current paths of the files of `commit`. Raises CalledProcessError if the history lacks that commit."""
    names = set(run_git(root, "ls-tree", "-r", "--name-only", commit))
    # Each commit is compared with its parent, so that later edits do not hide a move.
    changes = ["--name-status", "--find-renames", "-l0", "--diff-filter=DR"]
    lines = run_git(root, "log", "--reverse", "--first-parent", "-m", "--format=", *changes, f"{commit}..HEAD")
    for line in filter(None, lines + run_git(root, "diff", *changes, "HEAD")):
        _, old_name, *new_name = line.split("\t")
        if old_name in names:
            names.remove(old_name)
            names.update(new_name)
    return {root / name for name in names}
