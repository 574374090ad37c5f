"""The root of the source tree, for tests in any folder."""

import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
