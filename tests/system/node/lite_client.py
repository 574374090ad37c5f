"""Runs hivemind-lite."""

import signal
import subprocess

from cluster import BUILD, ENVIRONMENT, until

LITE = BUILD / "bin" / "hivemind-lite"


class Lite:
    """A running hivemind-lite; on leaving the block it is killed."""

    def __init__(self, cluster, name, *arguments, device=None, interval="1", key=None,
                 prefix=()):
        self.log = cluster.dir / f"{name}.{device or 'lite'}.log"
        self.command = [*prefix, LITE, "--name", name, "--interval", interval, "--key", key or cluster.key,
                        "--private-key", cluster.dir / "lite-keys" / (device or name), *arguments]
        self.process = None

    def __enter__(self):
        with self.log.open("a") as log:
            self.process = subprocess.Popen([str(word) for word in self.command], stdout=log,
                                            stderr=log, stdin=subprocess.DEVNULL, env=ENVIRONMENT)
        return self

    def __exit__(self, kind, value, trace):
        self.process.kill()
        self.process.wait()
        if kind:
            print(f"---- {self.log.name}\n{self.log.read_text()}")

    def logged(self, text):
        return self.log.exists() and text in self.log.read_text()

    def wait_for_log(self, text):
        until(f"the lite client logs {text}", lambda: self.logged(text))

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        return self.process.wait(20)
