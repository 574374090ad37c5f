"""Installs packages of npm for a test. A test has no network, so its marker `downloads` installs the packages beforehand."""

import pathlib
import subprocess

import pytest

from paths import BUILD


def find_node_modules(name: str) -> pathlib.Path:
    return BUILD / "npm" / name / "node_modules"


def download_from_npm(name: str, *packages: str) -> pytest.MarkDecorator:
    """Returns the marker that installs `packages` in find_node_modules(name)."""
    def install(_tests: list[str]) -> None:
        subprocess.run(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", find_node_modules(name).parent, *packages],
                       capture_output=True, check=True)

    return pytest.mark.downloads(function=install)
