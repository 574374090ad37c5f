"""Which instances receive traffic, according to "Precedence" in nginx.md, canary-and-blue-green.md, load-balancing.md,
sticky-sessions.md and dns.md."""

import collections

TRIES = 3
RANKS = ("primary", "zero_share", "backup", "last_resort", "none")


class Pool:
    """The instances of a service, or those that serve one site or its route to the service. A preview selects a tag, and ignores
    the split."""

    def __init__(self, state, service, site=None, preview=""):
        self.state, self.service, self.site, self.preview = state, service, site, preview
        self.split = {preview: 100} if preview else state.committed.splits.get(service)
        self.is_routed = bool(site) and state.committed.owners.get(site) != service
        self.instances = [instance for instance in state.instances(service) if not site or state.committed.serves(instance, site)]

    def is_listed(self, instance):
        return not self.split or any(tag in self.split for tag in instance.tags)

    def has_share(self, instance):
        return not self.split or any(self.split.get(tag) for tag in instance.tags)

    def accepts_connections(self, instance):
        return self.state.applications[instance.endpoint] != "stopped"

    def upstream_instances(self):
        """Returns the instances of an upstream with `service=`, which omits an internal instance without a restricted name."""
        return [instance for instance in self.state.instances(self.service) if not instance.internal or self.state.committed.claims_of(instance)]

    def rank(self, instance):
        condition = self.state.condition(instance)
        if not self.is_listed(instance) or condition in ("closed", "waiting", "draining"):
            return "none"
        if self.preview and condition == "failing" and "healthy" in map(self.state.condition, self.upstream_instances()):
            return "none"
        if condition != "healthy":
            return "last_resort"
        if instance.backup:
            return "backup"
        return "primary" if self.has_share(instance) else "zero_share"

    def ranked(self, rank):
        return [instance for instance in self.instances if self.rank(instance) == rank]

    def best_rank(self):
        return min(map(self.rank, self.instances), key=RANKS.index, default="none")

    def empty_shares(self):
        """Returns the tags that have a share, but no instance to receive it."""
        tags = {tag for instance in self.ranked("primary") for tag in instance.tags}
        return {tag for tag, share in (self.split or {}).items() if share and tag not in tags}

    def groups(self):
        """Returns lists of instances, in the order in which nginx falls back to them."""
        backups = self.ranked("backup")
        groups = (self.ranked("primary"), self.ranked("zero_share"), list(filter(self.has_share, backups)),
                  [instance for instance in backups if not self.has_share(instance)], self.ranked("last_resort"))
        return [group for group in groups if group]

    def candidates(self):
        """Returns the instances that may answer a new client, and whether the request may fail instead."""
        refusals = 0
        for group in self.groups():
            answering = list(filter(self.accepts_connections, group))
            refusals += len(group) - len(answering)
            if answering:
                return answering, refusals >= TRIES
        return [], True

    def retry_candidates(self):
        """Returns the instances that may receive a request that fails on every instance."""
        is_live_version_up = any(map(self.accepts_connections, self.ranked("primary")))
        return [instance for group in self.groups() for instance in group if self.has_share(instance) or not is_live_version_up]

    def distribution(self):
        """Returns {endpoint: its fraction of the requests}; empty if the manual promises no proportions."""
        if self.best_rank() not in ("primary", "backup"):
            return {}
        group = self.groups()[0]
        if not all(map(self.accepts_connections, group)):
            return {}
        versions = [(100, group)]
        if self.split:
            versions = [(share, [instance for instance in group if tag in instance.tags]) for tag, share in self.split.items()]
            versions = [(share, members) for share, members in versions if share and members]
        total = sum(share for share, _ in versions)
        fractions = collections.Counter()
        for share, members in versions:
            for instance in members:
                fractions[instance.endpoint] += share / total * instance.weight / sum(member.weight for member in members)
        return dict(fractions)

    def session_candidates(self, endpoint):
        """Like candidates(), for a client whose cookie names `endpoint`."""
        others, may_fail = self.candidates()
        instance = next((instance for instance in self.instances if instance.endpoint == endpoint), None)
        if not instance or not self.is_listed(instance):
            return others, may_fail
        if not self.accepts_connections(instance):
            return others, sum(not self.accepts_connections(other) for other in self.instances) >= TRIES or may_fail
        if instance in others and self.rank(instance) != "last_resort":
            return [instance], may_fail
        is_regular = self.has_share(instance) and not instance.backup
        if self.state.passes_check(instance) and is_regular and self.state.hosts[instance.host] != "paused":
            return [instance], False
        if others and self.rank(others[0]) == "primary":
            return others, may_fail
        return [instance, *others], may_fail

    def uses_https(self):
        return any(instance.https for instance in self.upstream_instances() if self.preview or self.is_listed(instance))

    def cookie_name(self):
        names = [instance.sticky for instance in self.upstream_instances()
                 if instance.sticky is not None and self.is_listed(instance)]
        if not names:
            return None
        if not min(names):
            return f"hivemind_{self.service}"
        return f"{min(names)}_{self.service}" if self.is_routed else min(names)


def working_instances(state, service):
    return [instance for instance in state.instances(service) if state.condition(instance) in ("healthy", "suspect")]


def dns_instances(state, service, protocol=None):
    """DNS ignores splits, and fails open. An SRV name selects among the instances of its protocol."""
    def has_protocol(instance):
        return protocol in (None, "udp" if instance.udp else "tcp")

    working = state.omit_refusing(list(filter(has_protocol, working_instances(state, service))))
    working = [instance for instance in working if state.condition(instance) == "healthy"] or working  # a paused host is marked
    if any(state.condition(instance) == "healthy" and not instance.backup for instance in working):
        return [instance for instance in working if not instance.backup]
    return working or [instance for instance in state.instances(service) if state.condition(instance) == "failing" and has_protocol(instance)]


def is_split_accepted(state, service, shares, force):
    pool = Pool(state, service)
    pool.split = shares
    versions = [[instance for instance in pool.instances if tag in instance.tags] for tag in shares]
    schemes = {any(instance.https for instance in version) for version in versions if version}
    return not pool.empty_shares() and (force or len(schemes) < 2)
