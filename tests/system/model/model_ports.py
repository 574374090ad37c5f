"""Which service has lost its port, according to "Ports that change hands" in sites.md."""

from model_rules import Registration

Key = tuple[str, str, int]
Endpoint = tuple[str, int]


def are_neighbors(one: Registration, other: Registration) -> bool:
    return bool(one.service != other.service and (one.endpoint, one.address, one.udp) == (other.endpoint, other.address, other.udp))


class Ports:
    """A socket is the number of times that its application has stopped before."""

    def __init__(self) -> None:
        self.stops: dict[Endpoint, int] = {}
        self.stopped: set[Endpoint] = set()
        self.sockets: dict[Key, int] = {}  # the listener at the announcement, or the first listener after it
        self.partners: dict[Key, set[str]] = {}  # the services with which an instance shares its port

    def set_mode(self, endpoint: Endpoint, mode: str) -> None:
        if mode != "stopped":
            self.stopped.discard(endpoint)
        elif endpoint not in self.stopped:
            self.stopped.add(endpoint)
            self.stops[endpoint] = self.stops.get(endpoint, 0) + 1

    def note_listener(self, instance: Registration) -> None:
        """The applications have no UDP sockets, and the container engine reports the end of a container."""
        if instance.endpoint not in self.stopped and not instance.udp and instance.origin != "container":
            self.sockets.setdefault(instance.key, self.stops.get(instance.endpoint, 0))

    def note_closed(self, instance: Registration) -> None:
        """A closed port is lost, even if it had no listener at the last announcement."""
        self.sockets.setdefault(instance.key, -1)

    def is_lost(self, instance: Registration) -> bool:
        return instance.key in self.sockets and self.sockets[instance.key] != self.stops.get(instance.endpoint, 0)

    def has_lost_port_to(self, old: Registration, new: Registration) -> bool:
        are_partners = new.service in self.partners.get(old.key, ()) or old.service in self.partners.get(new.key, ())
        return are_neighbors(old, new) and self.is_lost(old) and not are_partners

    def announce(self, instance: Registration, others: list[Registration]) -> None:
        self.sockets.pop(instance.key, None)
        self.note_listener(instance)
        for other in others:
            if are_neighbors(instance, other) and not self.is_lost(other):
                self.note_listener(other)
                self.partners.setdefault(instance.key, set()).add(other.service)
                self.partners.setdefault(other.key, set()).add(instance.service)

    def delete(self, instance: Registration) -> None:
        self.sockets.pop(instance.key, None)
        self.partners.pop(instance.key, None)
