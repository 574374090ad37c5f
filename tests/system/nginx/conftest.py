"""Fixtures of the tests that run the nginx module in a real nginx."""

import os

import pytest

from nginx import start_backend
from nginx_cluster import running_cluster


@pytest.fixture(scope="module")
def ports():
    """The ports of three HTTP backends."""
    return [start_backend() for _ in range(3)]


@pytest.fixture
def nginx_and_cluster(ports):
    """An nginx with the shipped module, and the cluster of one node that it has joined."""
    with running_cluster(ports[0]) as pair:
        yield pair


@pytest.fixture
def sbin_in_path(monkeypatch):
    monkeypatch.setenv("PATH", os.environ["PATH"] + ":/usr/sbin")
