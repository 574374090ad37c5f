"""Tests nodes and commands without root privileges: they work with files that the user may write, and report errors
for all other files."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile

import pytest

from cluster import BUILD, DEADLINE_S, ENVIRONMENT, free_ports, until

pytestmark = pytest.mark.needs("root")

STRANGER, OTHER = 65534, 65533


class Installation:
    """The program as it is installed, where everybody can read it, and a home of the stranger's."""

    def __init__(self, directory):
        self.dir = pathlib.Path(directory)
        self.dir.chmod(0o755)
        self.hivemind = self.dir / "bin" / "hivemind"
        modules = self.dir / "lib" / "hivemind" / "modules"
        modules.mkdir(parents=True)
        self.hivemind.parent.mkdir()
        shutil.copy(BUILD / "bin" / "hivemind", self.hivemind)
        for module in (BUILD / "modules").glob("*.so"):
            shutil.copy(module, modules)
        self.home = self.dir / "home"
        self.runtime = self.home / "run"
        for made in (self.home, self.runtime):
            made.mkdir(mode=0o700)
            os.chown(made, STRANGER, STRANGER)

    def command(self, arguments, user, env, **how):
        return subprocess.Popen([self.hivemind, *map(str, arguments)], env={**ENVIRONMENT, **env},
                                stdin=subprocess.DEVNULL, text=True, cwd="/", user=user, group=user,
                                extra_groups=[], **how)

    def cli(self, *arguments, user=STRANGER, env=None):
        """The exit code, and all that is said."""
        env = {"XDG_RUNTIME_DIR": str(self.runtime)} if env is None else env
        with self.command(arguments, user, env, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as process:
            output = process.communicate(timeout=30)[0]
        return process.returncode, output

    def expect(self, code, *arguments, expected="", **who):
        got, text = self.cli(*arguments, **who)
        assert got == code, (arguments, got, text)
        assert expected in text, (arguments, expected, text)
        return text

    @contextlib.contextmanager
    def running(self, *arguments, env=None):
        env = {"XDG_RUNTIME_DIR": str(self.runtime)} if env is None else env
        with self.command(arguments, STRANGER, env, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as process:
            try:
                yield process
            finally:
                process.kill()

    def write(self, name, text, mode=0o644, owner=STRANGER):
        file = self.home / name
        file.write_text(text)
        file.chmod(mode)
        os.chown(file, owner, owner)
        return file


@contextlib.contextmanager
def installation():
    with tempfile.TemporaryDirectory(prefix="hm-test-") as directory:
        yield Installation(directory)


def test_permission_errors_name_the_path_user_and_fix():
    """Where it may not read or write, the error says what, who it is, and what to do."""
    with installation() as at:
        key = at.home / "cluster.key"
        at.expect(1, "keygen", "-o", "/etc/key", expected="cannot create the key file /etc/key: Permission "
                  "denied; grant access to this user (uid 65534)")
        at.expect(0, "keygen", "--cluster", at.home)
        text = f"key_file: {key}\nname: a\nroles: [host]\nadvertise: 127.0.0.1:{free_ports(1)[0]}\n"
        file = at.write("a.yaml", text)
        at.expect(1, "run", "-c", file, expected=": Permission denied; grant access to this user (uid 65534), or "
                  "use a different data directory (`data_dir`, or `state` in nginx)")
        secret = at.write("b.yaml", text, mode=0o600, owner=0)
        at.expect(2, "check-config", secret, expected=f"{secret}: Permission denied. Give this user (uid 65534) read access")
        os.chown(key, 0, 0)
        at.expect(1, "run", "-c", file, expected=f"{file}:1:1: cannot read the key file {key}: Permission "
                  f"denied; grant access to this user (uid 65534): chown 65534 {key}")
        key.chmod(0o644)  # a copy by root; 0600 would only close it to this user
        at.expect(1, "run", "-c", file, expected=f"other users can read the key file {key} (mode 0644): chown "
                  f"65534 {key} && chmod 0600 {key}")
        key.chmod(0o600)
        os.chown(key, STRANGER, STRANGER)
        at.expect(4, "status", expected="hivemind init")
        # No place for a socket: $XDG_RUNTIME_DIR is not set, or is somebody else's.
        file.write_text(text + f"data_dir: {at.home}/a\n")
        for env in {}, {"XDG_RUNTIME_DIR": "/root"}:
            at.expect(1, "run", "-c", file, env=env, expected=".sock: ")
            at.expect(1, "run", "-c", file, env=env, expected="set `socket` to a different path")


def test_commands_select_between_two_nodes_of_one_user():
    """Two nodes with their sockets in one directory: commands ask which, and are told in two ways."""
    with installation() as at, contextlib.ExitStack() as stack:
        at.expect(0, "keygen", "--cluster", at.home)
        ports = free_ports(2)
        for name, port in zip("ab", ports):
            file = at.write(f"{name}.yaml", f"key_file: {at.home}/cluster.key\nname: {name}\nroles: [control]\n"
                            f"advertise: 127.0.0.1:{port}\njoin: [127.0.0.1:{ports[0]}]\n"
                            f"data_dir: {at.home}/{name}\n"
                            f"control: {{bootstrap: {str(name == 'a').lower()}, root_key: {at.home}/root.key}}\n")
            stack.enter_context(at.running("run", "-c", file))
        sockets = [at.runtime / "hivemind" / f"{name}.sock" for name in "ab"]
        until("both are there", lambda: all(socket.exists() for socket in sockets))
        for socket in sockets:
            assert socket.stat().st_mode & 0o777 == 0o660, socket
        output = at.expect(2, "status", expected="several nodes are running on this machine. Select one with --socket or "
                           "$HIVEMIND_SOCKET:")
        assert [line.strip() for line in output.splitlines()[1:]] == list(map(str, sockets)), output
        named = {"HIVEMIND_SOCKET": str(sockets[0])}
        until("both joined", lambda: re.search(r"^b ", at.cli("members", env=named)[1], re.M))
        for name, socket in zip("ab", sockets):
            until("it is healthy", lambda s=socket: at.cli("status", "--socket", s)[0] == 0)
            message = re.compile(rf"^  name +{name}$", re.M)
            # The option has the last word.
            for env in None, named, {"HIVEMIND_SOCKET": "/nobody"}:
                assert message.search(at.cli("status", "--socket", socket, env=env)[1]), (name, env)
        # Of somebody else's node it is said whose it is.
        at.home.chmod(0o755)
        at.runtime.chmod(0o755)
        at.expect(4, "status", user=OTHER, env=named, expected=f"{sockets[0]}: permission denied; use sudo, or join the group hivemind")


def test_dev_falls_back_to_its_own_socket_directory():
    """Where the usual places for a socket are closed, dev has its own and says so first."""
    with installation() as at:
        for env in {}, {"XDG_RUNTIME_DIR": "/root"}, {"XDG_RUNTIME_DIR": str(at.runtime)}:
            with at.running("dev", env=env) as dev:
                text = ""
                while "Ctrl-C" not in text:
                    line = dev.stdout.readline()
                    assert line, f"dev ended: {text}"
                    text += line
                output = re.search(r"^  export (HIVEMIND_SOCKET)=(.*)$", text, re.M)
                assert bool(output) != (env.get("XDG_RUNTIME_DIR") == str(at.runtime)), text
                socket = pathlib.Path(output[2] if output else at.runtime / "hivemind" / "dev.sock")
                env = dict([output.groups()]) if output else env
                at.expect(0, "announce", "web", 8080, env=env, expected="committed (log index")
                # What it tells to type can be typed.
                assert re.search(rf"^  {re.escape(str(at.hivemind))} services$", text, re.M), text
                dev.send_signal(signal.SIGINT)
                assert dev.wait(DEADLINE_S) == 0, dev.stdout.read()
                assert not socket.exists(), socket
