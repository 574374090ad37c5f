#!/usr/bin/env python3
"""Tests the simulated fleet: fleet_test.py PROGRAM. The runs are deterministic, so each CPU time is a weighted count of
messages, handshakes and turns."""

import itertools
import json
import subprocess
import sys
import unittest

PROGRAM = sys.argv.pop(1)


def simulate(hosts, *arguments):
    """Returns the exit code, and {scenario: {figure: value}}."""
    done = subprocess.run([PROGRAM, "--deterministic", "--hosts", str(hosts), "--dns", "1", "--nginx", "1", "--rate", "5",
                           *arguments], stdout=subprocess.PIPE, text=True, check=False)
    return done.returncode, {figures["scenario"]: figures for figures in map(json.loads, done.stdout.splitlines())}


class Fleet(unittest.TestCase):
    def test_a_seed_replays_and_meets_the_goals(self):
        code, results = simulate(40, "start", "rack", "third")
        self.assertEqual((code, results), simulate(40, "start", "rack", "third"))
        self.assertEqual(code, 0)
        for scenario, figure, goal in ("start", "served_s", 60), ("rack", "gone_s", 5), ("third", "gone_s", 15), ("rack", "removed_s", 15):
            self.assertTrue(0 < results[scenario][figure] <= goal, (scenario, results[scenario]))
        self.assertEqual((results["third"]["lapsed_marks"], results["third"]["unbraked_hosts"]), (0, 0))

    def test_changes_of_the_large_service_are_spliced(self):
        """A splice that differs from a rebuild fails every deterministic run."""
        code, results = simulate(40, "start", "steady")
        self.assertEqual(code, 0)
        for figure in "dns_splices", "route_splices":
            self.assertGreater(results["steady"][figure], 5, figure)

    def test_a_deployment_on_all_hosts_is_served(self):
        code, results = simulate(40, "start", "deploy")
        self.assertEqual(code, 0)
        self.assertTrue(1 <= results["deploy"]["served_s"] <= 6, results["deploy"])

    def test_the_messages_of_servers_do_not_grow_with_the_cluster(self):
        small, large = (simulate(hosts, "start", "costs")[1]["costs"] for hosts in (40, 120))
        for figure in "idle_leader_ms", "small_messages", "small_leader_ms", "large_messages", "join_leader_ms":
            self.assertTrue(0 < large[figure] <= 1.3 * small[figure], (figure, small[figure], large[figure]))

    def test_an_overloaded_start_takes_time_in_proportion_to_the_work(self):
        (small_code, small), (large_code, large) = (simulate(hosts, "--slowdown", "128", "start") for hosts in (160, 320))
        self.assertEqual((small_code, large_code), (0, 0), (small, large))
        self.assertLess(large["start"]["served_s"], 2.5 * small["start"]["served_s"])
        self.assertLess(large["start"]["servers_joined_s"], large["start"]["served_s"] / 2)

    def test_hosts_that_cannot_join_do_not_stop_an_overloaded_start(self):
        for option in "--unauthorized", "--unreachable":
            code, results = simulate(40, "--slowdown", "128", option, "400", "start")
            self.assertEqual(code, 0, (option, results))
            self.assertLess(results["start"]["served_s"], 150, option)

    def test_the_oracles_notice_slow_servers(self):
        """Even very slow servers remove a healthy host in only some runs, so the test tries several seeds."""
        unseen = {"removals", "timeouts"}
        for seed, slowdown in itertools.product(range(1, 13), (600, 900)):
            code, results = simulate(40, "--seed", str(seed), "--slowdown", str(slowdown), "--grace", "0", "start")
            if code == 1:
                unseen = {fault for fault in unseen if not results["start"][fault]}
            if not unseen:
                break
        self.assertFalse(unseen)


if __name__ == "__main__":
    unittest.main()
