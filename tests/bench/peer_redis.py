"""Runs a Redis server with two replicas on loopback. All three sync each write to disk before they continue."""

import socket
import subprocess

from demo import Failed, until


def free_ports(count):
    sockets = [socket.socket() for _ in range(count)]
    for one in sockets:
        one.bind(("127.0.0.1", 0))
    ports = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return ports


class Redis:
    """If `program` is given, each write waits until a replica has it on disk, which requires Redis 7.2 or later."""

    def __init__(self, directory, build, program=None):
        self.name = "redis, replica fsync" if program else "redis"
        self.verb = "sync" if program else "set"
        self.program = program or "redis-server"
        self.dir = directory
        self.generator = build / "tests" / "bench" / "load_redis"
        self.ports = free_ports(3)
        self.processes = []

    def query(self, port, *words):
        try:
            with socket.create_connection(("127.0.0.1", port), timeout=1) as link:
                link.sendall((" ".join(words) + "\r\n").encode())
                return link.recv(65536).decode()
        except OSError:
            return ""

    def bring_up(self):
        for port in self.ports:
            directory = self.dir / f"redis-{port}"
            directory.mkdir()
            replica = [] if port == self.ports[0] else ["--replicaof", "127.0.0.1", str(self.ports[0])]
            command = [self.program, "--port", str(port), "--bind", "127.0.0.1", "--dir", str(directory), "--save", "",
                       "--appendonly", "yes", "--appendfsync", "always", *replica]
            with open(directory / "log", "w", encoding="utf-8") as log:
                self.processes.append(subprocess.Popen(command, stdout=log, stderr=log, stdin=subprocess.DEVNULL))
        until("two replicas are online", lambda: self.query(self.ports[0], "INFO", "replication").count("state=online") == 2)

    def targets(self, _):
        return [f"127.0.0.1:{self.ports[0]}"]

    def pids(self):
        return [process.pid for process in self.processes]

    def stop(self):
        for process in self.processes:
            process.kill()
            process.wait()


__all__ = ["Failed", "Redis"]
