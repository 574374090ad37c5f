"""Runs a cluster of real processes through overlapping faults for minutes.
$HIVEMIND_SOAK_SEED and $HIVEMIND_SOAK_SECONDS override the random seed and the duration.
After each burst, all faults are healed. Then all nodes must agree, no acknowledged change may be lost, no log may
report a bug, and no process may have grown. A seed reproduces the same faults at the same times. $HIVEMIND_SOAK_LOGS
is a directory for the logs of the nodes and commands."""

import contextlib
import os
import random
import signal
import time

import pytest

from cluster import until
from soak_changes import Changes
from soak_checks import check_logs, check_use, find_faults, log_progress
from soak_cluster import CONTROLS, NAMES, SERVERS, Site

pytestmark = [
    pytest.mark.plain,
    pytest.mark.slow,
    pytest.mark.namespaces("net", "pid"),
    pytest.mark.needs("nginx_module"),
]

FAULTS_MAX = 5  # at a time
CALM_S = 120  # until all is well after a storm
SLOW_S = 15  # from then on it is told what is not well


# ---- faults: each begins one, and returns what ends it; all are over after Machine.heal(), too ----

def crash(machine, _):
    machine.node.kill()
    return machine.start


def stop(machine, _):
    until(f"{machine} takes signals", lambda: machine.node.cli("status").stdout)
    machine.node.signal(signal.SIGTERM)
    code = machine.node.wait(60)
    assert code == 0, f"{machine} ends with {code} when it is to stop"
    return machine.start


def leave(machine, _):
    machine.node.cli("leave")
    if machine.node.alive():
        machine.node.kill()  # without a quorum it stays
    return machine.start


def pause(machine, _):
    machine.pause()
    return machine.resume


def isolate(machine, site):
    others = [other for other in site.all() if other is not machine]
    return cut([(machine, other) for other in others] + [(other, machine) for other in others])


def deafen(machine, site):
    return cut([(other, machine) for other in site.all() if other is not machine])


def silence(machine, site):
    return cut([(machine, other) for other in site.all() if other is not machine])


def cut(pairs):
    def change(method):
        for one, other in pairs:
            getattr(other.silent_from, method)(one)
        for machine in {other for _, other in pairs}:
            machine.filter()
    change("add")
    return lambda: change("discard")


def lose_packets(machine, _):
    machine.loss = 30

    def end():
        machine.loss = 0
        machine.filter()
    machine.filter()
    return end


def slow_down(machine, _):
    machine.slow(True)
    return lambda: machine.slow(False) if machine.is_slow else None


def fill_disk(machine, _):
    machine.disk.fill()
    return machine.disk.free


def jump(machine, site):
    machine.set_clock(site.rng.choice([-7200, -600, -30, 30, 600, 7200]))
    return lambda: machine.set_clock(0)


def move(machine, site):
    """Its address is another from now on, or again."""
    if machine.name not in site.fixed:
        machine.netns.move(machine.away if machine.netns.address == machine.home else machine.home)


def lose_data(machine, _):
    machine.node.kill()
    machine.lose_data(False)
    return machine.start


def restore_copy(machine, _):
    machine.node.kill()
    machine.lose_data(True)
    return machine.start


FAULTS = [crash, crash, stop, leave, pause, pause, isolate, deafen, silence, lose_packets, slow_down, fill_disk,
             jump, move]
LOSSES = [lose_data, restore_copy]


def plan(rng):
    """Faults that overlap, as (begin, end, machine, fault) in seconds. Of the control nodes only one loses its
    data in a storm, and then nothing else happens to any of them: what two of three have forgotten is gone, and
    nobody promises otherwise."""
    length = rng.uniform(10, 40)
    busy = dict.fromkeys(NAMES, 0.0)  # until when
    found = []
    if rng.random() < 0.3:
        busy.update(dict.fromkeys(CONTROLS, 1000.0))
        found.append((0.0, rng.uniform(0, 5), rng.choice(CONTROLS), rng.choice(LOSSES)))
    elif rng.random() < 0.3:
        for name in rng.choice([CONTROLS, SERVERS, NAMES]):  # lose their power at the same moment
            busy[name] = rng.uniform(0, 10)
            found.append((0.0, busy[name], name, crash))
    now = 0.0
    while (now := now + rng.expovariate(1.2)) < length:
        free = [name for name in NAMES if busy[name] <= now]
        if len(found) - sum(end <= now for _, end, *_ in found) < FAULTS_MAX and free:
            name = rng.choice(free)
            busy[name] = now + (rng.uniform(0, 3) if rng.random() < 0.5 else rng.uniform(3, 40))
            found.append((now, busy[name], name, rng.choice(FAULTS + ([] if name in CONTROLS else LOSSES))))
    return found


def storm(site, faults):
    start = time.monotonic()
    steps = sorted([(begin, at, False) for at, (begin, *_) in enumerate(faults)] +
                   [(end, at, True) for at, (_, end, *_) in enumerate(faults)])
    last = max(begin for begin, *_ in faults) if faults else 0
    undo = {}
    for when, at, is_end in steps:
        if when > last + 5:
            break  # the rest ends together
        site.changes.ended.wait(max(0.0, start + when - time.monotonic()))
        _, end, name, fault = faults[at]
        if is_end:
            if undo[at]:
                undo[at]()
            continue
        log_progress(f"{name}: {fault.__name__} for {end - when:.1f} s")
        if fault in LOSSES:
            site.changes.forget(name)
        undo[at] = fault(site.machines[name], site)
    if site.proxy:
        site.proxy.reload()
    for machine in site.all():
        machine.heal()


def soak(seed, seconds):
    with contextlib.ExitStack() as stack:
        site = Site(stack)
        site.rng = rng = random.Random(seed)
        site.changes = changes = Changes(site, seed)
        stack.callback(changes.close)
        if os.environ.get("HIVEMIND_SOAK_LOGS"):
            stack.callback(site.keep_logs, os.environ["HIVEMIND_SOAK_LOGS"])
        first, number, end = {}, 0, time.monotonic() + seconds
        while True:
            start = time.monotonic()
            last, displayed = [], []

            def is_well():
                found = find_faults(site)
                if found and found != displayed and time.monotonic() > start + SLOW_S:
                    log_progress("not yet: " + "; ".join(found)[:600])
                    displayed[:] = found
                last[:] = found
                return not found
            try:
                until("all is well", is_well, CALM_S)
            except AssertionError as error:
                if "all is well" not in str(error):
                    raise
                raise AssertionError(f"seed {seed}, storm {number}: not well after {CALM_S} s:\n" +
                                     "\n".join(last)) from None
            log_progress(f"well after {time.monotonic() - start:.1f} s; {changes.acknowledged} commands answered, "
                         f"{changes.unanswered} not")
            changes.settle()
            wrong = check_logs(site) + check_use(site, first)
            assert not wrong, f"seed {seed}, storm {number}:\n" + "\n".join(wrong)
            if time.monotonic() > end:
                break
            number += 1
            log_progress(f"storm {number}")
            for machine in site.all():
                if rng.random() < 0.3:
                    machine.keep_copy()
            changes.go()
            storm(site, plan(rng))
            changes.rest()
            until("the last settings are read", changes.reload)  # the server was away, or its clock was wrong
        print(f"seed {seed}: {number} storms")


@pytest.mark.parametrize("seconds", [pytest.param(60, marks=pytest.mark.full), pytest.param(900, marks=pytest.mark.long)], ids=["short", "long"])
def test_invariants_hold_during_a_soak(seconds):
    seed = int(os.environ.get("HIVEMIND_SOAK_SEED") or random.SystemRandom().randrange(1, 10**6))
    print(f"seed {seed}", flush=True)
    soak(seed, float(os.environ.get("HIVEMIND_SOAK_SECONDS", seconds)))
