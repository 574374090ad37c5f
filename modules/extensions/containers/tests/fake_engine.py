"""A fake container engine with the part of Docker's API that `hivemind read-containers` uses. A container is a
sleeping process and a listening socket in the test's network."""

import contextlib
import http.server
import json
import pathlib
import queue
import socket
import socketserver
import subprocess
import threading


class Engine(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    daemon_threads = True

    def __init__(self, path):
        super().__init__(str(path), Calls)
        self.containers, self.processes, self.listeners, self.answers, self.streams = {}, [], [], {}, []
        self.notifications, self.requests = [], set()
        self.list_count = 0
        self.stopped, self.is_podman = False, False
        self.before_list = None  # a function that is called before the response with the list
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def run(self, name, port, labels, ip="0.0.0.0", listens=True, network="bridge", protocol="tcp", address="", requested_address="", **state):
        """Starts a container that listens on this port of the test's network, and has published it. `wish` is the port of the
        machine that was asked for."""
        process = subprocess.Popen(["sleep", "600"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.processes.append(process)
        if listens:
            self.listeners.append(socket.create_server(("0.0.0.0", port)))
        bindings = [{"HostIp": ip, "HostPort": str(port)}] if ip and network == "bridge" else None
        self.containers[name.ljust(64, "_")] = {
            "Name": f"/{name}", "State": {"Status": "running", "Pid": process.pid, "ExitCode": 0, **state},
            "Config": {"Labels": labels, "ExposedPorts": {f"{port}/{protocol}": {}}, "StopTimeout": 2},
            "HostConfig": {"NetworkMode": network, "PortBindings": {f"{port}/{protocol}": [{"HostIp": "", "HostPort": str(requested_address)}]}},
            "NetworkSettings": {
                "Ports": {f"{port}/{protocol}": bindings}, "Networks": {network: {"IPAddress": address}}}}
        self.emit_event("start", name)
        return process

    def change(self, name, what, **state):
        self.containers[name.ljust(64, "_")]["State"].update(state)
        self.emit_event(what, name, **({"exitCode": str(state.get("ExitCode", 0))} if what == "die" else {}))

    def remove(self, name):
        self.emit_event("destroy", name)
        del self.containers[name.ljust(64, "_")]

    def emit_event(self, what, name, **attributes):
        full = name.ljust(64, "_")
        labels = self.containers[full]["Config"]["Labels"]
        self.publish("container", what, full, {**labels, **attributes})

    def connect(self, name, network, address):
        full = name.ljust(64, "_")
        self.containers[full]["NetworkSettings"]["Networks"][network] = {"IPAddress": address}
        self.publish("network", "connect", network, {"container": full})

    def publish(self, kind, what, of, attributes):
        event = {"Type": kind, "Action": what, "Actor": {"ID": of, "Attributes": attributes}}
        self.notifications.append(event)
        for stream in self.streams:
            stream.put(event)

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()
        for listener in self.listeners:
            listener.close()
        self.stop()

    def stop(self):
        """As if it was killed: containers run on."""
        if self.stopped:
            return
        self.stopped = True
        self.shutdown()
        self.server_close()
        pathlib.Path(self.server_address).unlink(missing_ok=True)
        for stream in self.streams:
            stream.put(None)


class Calls(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        engine = self.server
        path = self.path.partition("?")[0]
        if path == "/events":
            return self.follow()
        engine.requests.add(path)
        found = engine.containers.get(path.split("/")[2])
        if path == "/containers/json":
            engine.list_count += 1
            if engine.before_list:
                engine.before_list()
            answer = [{"Id": key, "Names": [one["Name"]], "State": one["State"]["Status"], "Labels": one["Config"]["Labels"],
                       "Status": one["State"].get("ListedStatus", "Up")}
                      for key, one in list(engine.containers.items())]
        else:
            answer = found or {"message": "No such container"}
        code, text = engine.answers.get(path, (200 if answer is not None and "message" not in answer else 404, json.dumps(answer)))
        if not code:  # it hangs
            return threading.Event().wait(60)
        with contextlib.suppress(BrokenPipeError):  # a reader takes no more than it needs
            self.send_response(code)
            if engine.is_podman:
                self.send_header("Libpod-Api-Version", "5.4.2")
            self.end_headers()
            self.wfile.write(text.encode())

    def follow(self):
        events = queue.Queue()
        self.send_response(200)
        self.end_headers()
        self.server.streams.append(events)
        self.server.event_file = self.wfile
        for event in list(self.server.notifications):  # as `since` wants it
            events.put(event)
        with contextlib.suppress(ConnectionError):  # a reader hangs up at an event that is too large
            while event := events.get():
                self.wfile.write(json.dumps(event).encode() + b"\n")

    def log_message(self, *_):
        pass

    def address_string(self):
        return "engine"
