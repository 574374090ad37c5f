"""Runs processes that report events on their standard output, and waits for these events."""

import os
import selectors
import subprocess
import time

from demo import Failed


class MissingOutput(Failed):
    """A process did not print the expected output before the deadline."""


class OutputMonitor:
    def __init__(self):
        self.processes = {}
        self.lines = {}  # the output of each process since `forget`
        self.selector = selectors.DefaultSelector()

    def start(self, number, command, environment=None):
        # Python's descriptors are close-on-exec, so the child does not need to close them one by one.
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                   stdin=subprocess.DEVNULL, env=environment, close_fds=False)
        os.set_blocking(process.stdout.fileno(), False)
        self.processes[number] = process
        self.lines[number] = ""
        self.selector.register(process.stdout, selectors.EVENT_READ, number)

    def listen(self, seconds):
        """Reads the available output, waiting up to `seconds`. Returns the numbers of the processes that had output."""
        active = set()
        for key, _ in self.selector.select(max(0, seconds)):
            output = key.fileobj.read()
            if output:
                self.lines[key.data] += output.decode(errors="replace")
                active.add(key.data)
            elif output == b"":
                self.selector.unregister(key.fileobj)
        return active

    def wait(self, numbers, is_complete, what, seconds=60):
        """Waits until `is_complete` is true for the output of each process in `numbers` since `forget`."""
        missing = {number for number in numbers if not is_complete(self.lines[number])}
        end = time.monotonic() + seconds
        while missing:
            left = end - time.monotonic()
            if left <= 0:
                some = sorted(missing)[:5]
                raise MissingOutput(f"timed out after {seconds} s: {len(missing)} of {len(self.processes)} nodes did not report "
                                    f"{what} (nodes {some}; last output of node {some[0]}: {self.lines[some[0]][-800:]})")
            missing -= {n for n in self.listen(left) & missing if is_complete(self.lines[n])}

    def listen_for(self, seconds):
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            self.listen(left)

    def forget(self):
        while self.listen(0):
            pass
        for number in self.lines:
            self.lines[number] = ""

    def send(self, number, signal):
        self.processes[number].send_signal(signal)

    def end(self, number):
        """Kills the process if it is still running, and reaps it."""
        process = self.processes.pop(number)
        process.kill()
        process.wait()
        try:
            self.selector.unregister(process.stdout)
        except KeyError:
            pass
        process.stdout.close()
        del self.lines[number]

    def pid(self, number):
        return self.processes[number].pid

    def pids(self):
        return [process.pid for process in self.processes.values()]

    def stop(self):
        for process in self.processes.values():
            process.kill()
        for number in list(self.processes):
            self.end(number)
