"""Both forms of the key `login`, for the tests that hold for each form."""

import base64
import hashlib
import typing

import pytest


def make_password(user: str) -> str:
    return f"password-of-{user}"


def make_digest(password: str) -> str:
    return "pw1-" + hashlib.sha256(f"hivemind password 1:{password}".encode()).hexdigest()[:32]


def list_users(*users: str) -> dict[str, dict[str, str]]:
    """Returns the value of the key `login`."""
    return {"users": {user: make_digest(make_password(user)) for user in users}}


def encode_credentials(user: str, password: str | None = None) -> dict[str, str]:
    """Returns the request header, by default with the right password."""
    text = f"{user}:{make_password(user) if password is None else password}"
    return {"Authorization": "Basic " + base64.b64encode(text.encode()).decode()}


class Login(typing.NamedTuple):
    everyone: dict[str, typing.Any]  # the key that admits alice, bob and ops
    only: typing.Callable[[str], dict[str, typing.Any]]  # returns the key that admits one user
    headers: typing.Callable[[str], dict[str, str]]  # returns the request headers of a user
    denied: str  # the status for a user of another login

    @property
    def alice(self) -> dict[str, str]:
        return self.headers("alice")


def each_login(service_login: dict[str, str], cookie: str) -> pytest.MarkDecorator:
    """Gives a test the argument `login`. The login service reads the user from `cookie`. test_passwords.py is CI's test of `users`."""
    service = Login(service_login, lambda user: {"service": service_login["service"], "path": f"{service_login['path']}?user={user}"},
                    lambda user: {"Cookie": f"{cookie}={user}"}, "403")
    users = Login(list_users("alice", "bob", "ops"), list_users, encode_credentials, "401")
    return pytest.mark.parametrize("login", [pytest.param(service, id="service"), pytest.param(users, id="users", marks=pytest.mark.full)])
