"""A real host of the model-based test: its daemon, its applications and its container engine."""

import contextlib
import http.client
import json
import os
import signal

import requirements
from cluster import DEADLINE_S, free_ports, hivemind, until
from model_http import Application
from model_names import CONSUL_HOSTS, HOSTS, PORTS, address_of

API_TOKEN = "1" * 32


class Host:
    """Registers its cleanup with the ExitStack `stack`. The daemon starts with start().
    `read_api(path)` returns the parsed response of a control node's HTTP API."""

    def __init__(self, stack, nodes, name, settings, read_api):
        self.stack, self.name, self.read_api = stack, name, read_api
        node_port, self.api_port = free_ports(2)
        roles = "host"
        if name in CONSUL_HOSTS:
            tokens = nodes.dir / f"{name}.tokens"
            tokens.touch(mode=0o600)
            tokens.write_text(f"{API_TOKEN} announce\n")
            roles += ", http"
            settings += f"http: {{listen: '127.0.0.1:{self.api_port}', tokens: {tokens}, consul: true}}\n"
        self.node = nodes.add(name, node_port, roles, settings, host=HOSTS[name])
        self.ports = dict(zip(PORTS, free_ports(len(PORTS))))  # the port in the scenario: the real port
        self.applications = {port: Application(stack, (name, port), (address_of(name, port), real)) for port, real in self.ports.items()}
        self.announcements = {}  # (service, port): the latest arguments of `announce`
        self.containers = {}  # (service, port): name
        self.engine = None
        self.reader = stack.enter_context(contextlib.ExitStack())

    def real_arguments(self, step):
        ports = {str(port): str(real) for port, real in self.ports.items()}
        return [ports.get(word, word) for word in step.arguments]

    # ---- the daemon ----

    def start(self):
        """A host can be healthy before its first update is committed. That update would then include the change of the next step."""
        next_index = self.read_api("/members")["index"] + 1
        until(f"{self.name} is healthy", self.node.start().is_healthy, 60)
        until(f"the first update of {self.name} is committed", lambda: self.has_committed_update(next_index), 60)
        if self.engine:
            self.start_reader()

    def has_committed_update(self, first_index):
        """Each start of the daemon causes an update, even if the host has no services or the same services as before."""
        events = self.read_api(f"/events?from={first_index}&host={self.name}")["events"]
        return any(event["kind"] == "host_changed" and event["host"] == self.name for event in events)

    def restart(self):
        assert self.node.stop() == 0
        self.start()

    def shut_down(self):
        """The loopback address keeps responding, so only the end of the grace period causes the removal."""
        self.node.file.write_text(self.node.text + "restart_grace: 1s\n")
        done = hivemind("check-config", self.node.file, "--reload", self.node.process.pid)
        assert done.returncode == 0, done.stderr
        assert self.node.stop() == 0
        self.node.file.write_text(self.node.text)

    def leave(self):
        done = self.node.cli("leave")
        assert done.returncode == 0, done.stderr
        self.node.wait()

    # ---- registrations ----

    def expire(self, step):
        """Renews a registration for one last second. The instance can expire before the command has ended."""
        arguments = [word for word in self.announcements[tuple(step.words)] if word != "--wait-healthy"]
        self.node.cli("announce", *arguments, "--ttl=1s", "--timeout=3s")

    def register_with_consul(self, step):
        service, port = step.words
        target = f"{HOSTS[self.name]}:{self.ports[port]}"
        check = {"TCP": target} if step.options.check == "tcp" else {"HTTP": f"http://{target}{step.options.check}"}
        registration = {"ID": f"{service}-{port}", "Name": service, "Port": self.ports[port], "Tags": step.options.tag,
                        "Check": {**check, "Interval": "1s"}}
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.api_port, timeout=DEADLINE_S)) as connection:
            connection.request("PUT", "/v1/agent/service/register", json.dumps(registration), {"X-Consul-Token": API_TOKEN})
            response = connection.getresponse()
            assert response.status == 200, response.read()

    # ---- containers ----

    def start_reader(self):
        """The reader requests its second list after the daemon has accepted the first. Until then, the reader would miss the
        stop or the crash of a container, and its first list would override a later step."""
        reader = requirements.import_module_helper("containers", "container_reader").reader
        self.reader.close()
        second_list = self.engine.list_count + 2
        self.reader.enter_context(reader(self.node.cluster, self.node, self.engine.server_address))
        until(f"{self.name} has the list of its containers", lambda: self.engine.list_count >= second_list, 60)

    def run_container(self, step):
        """The applications are threads of this process, so this process is the main process of every container."""
        if not self.engine:
            self.engine = requirements.import_module_helper("containers", "fake_engine").Engine(self.node.dir / "engine.sock")
            self.stack.callback(self.engine.close)
            self.start_reader()
        port = self.ports[step.words[1]]
        name = f"{step.words[0]}-{len(self.engine.processes)}"
        self.containers[tuple(step.words)] = name
        self.engine.run(name, port, {"hivemind": " ".join(self.real_arguments(step))}, listens=False, requested_address=port, Pid=os.getpid())

    def stop_container(self, step):
        """Like `docker stop` with `--rm`: the reader never sees the exited container, which would no longer be drained."""
        name = self.containers.pop(tuple(step.words))
        self.engine.emit_event("kill", name, signal=str(signal.SIGTERM.value))
        address = f"{HOSTS[self.name]}:{self.ports[step.words[1]]}"
        until(f"{name} is draining", lambda: (address, "draining") in
              ((entry["addr"], entry["condition"]) for entry in self.node.json("services", step.words[0])))
        self.engine.remove(name)

    def crash_container(self, step):
        """The container runs with `--rm`."""
        name = self.containers.pop(tuple(step.words))
        self.engine.change(name, "die", Status="exited", Pid=0, ExitCode=1)
        self.engine.remove(name)

    def run_event(self, step):
        {"application": lambda: self.applications[step.words[0]].set_mode(step.words[1]),
         "pause": lambda: self.node.signal(signal.SIGSTOP),
         "resume": lambda: self.node.signal(signal.SIGCONT),
         "start": self.start,
         "restart": self.restart,
         "crash": self.node.kill,
         "shut-down": self.shut_down,
         "leave": self.leave,
         "expire": lambda: self.expire(step),
         "consul-register": lambda: self.register_with_consul(step),
         "container-run": lambda: self.run_container(step),
         "container-stop": lambda: self.stop_container(step),
         "container-crash": lambda: self.crash_container(step)}[step.verb]()
