"""Role store: a replica backs up its rows before a full resync."""

import contextlib
import json
import shutil

import pytest

import namespaces
from cluster import Cluster, free_ports, until
from store_cluster import own_rows, run, three


def test_a_disk_image_of_a_former_sole_replica_can_rejoin():
    """It is the only voter by its old log, so it goes on alone until `control rejoin`."""
    with Cluster() as cluster:
        ports = free_ports(3)
        a = cluster.add("s1", ports[0], "control, store", "control: {bootstrap: true}\n").start()
        b, c = (cluster.add(f"s{i + 1}", ports[i], "control, store", f"join: [127.0.0.1:{ports[0]}]\n") for i in (1, 2))
        until("it has a dataset", lambda: a.cli("store create", "blog").returncode == 0)
        run(a, "set", "blog", "early", "x:=1")
        a.stop()
        shutil.copytree(a.data, cluster.dir / "image")
        for node in a, b, c:
            node.start()
        until("three vote", lambda: all(node.facts().get("control.voters") == "3" for node in (b, c)))
        for node in b, c:
            run(a, "add", "blog", node.name)
        until("it takes a write", lambda: a.cli("store set", "blog", "late", "x:=2").returncode == 0)
        until("all have the rows", lambda: all("late" in own_rows(node) for node in (b, c)))
        a.kill()
        shutil.rmtree(a.data)
        shutil.move(cluster.dir / "image", a.data)
        a.start()
        until("it goes on alone", lambda: a.cli("store set", "blog", "astray", "x:=3").returncode == 0)
        until("it gives way", lambda: a.cli("control rejoin", "--yes").returncode == 0)
        until("all are equal", lambda: own_rows(a) == own_rows(b) == own_rows(c) != {})
        assert sorted(own_rows(a)) == ["early", "late"], own_rows(a)
        aside, = (a.data / "store").glob("*.aside")
        assert json.loads(aside.read_text()) == {"patch": "astray", "row": {"x": 3}}
        before, = (a.data / "store").glob("*.before")
        assert sorted(line.get("put") or line["patch"] for line in map(json.loads, before.read_text().splitlines())) == ["astray", "early"]
        until("it gives its replica away", lambda: a.cli("store remove", "blog", a.name).returncode == 0)
        until("its file goes", lambda: not list((a.data / "store").glob("*.db")))
        a.stop()  # a thread of its own removes the rest
        assert before.exists(), "so a machine that has returned goes, too, where the dataset has enough copies"
        a.start()
        until("it is dropped", lambda: b.cli("store drop", "blog", "--yes").returncode == 0)
        until("it goes with the dataset", lambda: not before.exists())


@pytest.mark.namespaces("net")
def test_a_resync_waits_for_its_backup():
    """A replica with an unreplicated row must copy the dataset, but cannot open its .aside file."""
    with Cluster() as cluster, contextlib.closing(namespaces.Net(3)) as net:
        a, _, c = three(cluster, net)
        run(a, "create", "blog")
        until("all replicas are ready", lambda: "of 3" in a.cli("store set", "blog", "shared", "x=1").stdout and own_rows(c))
        file, = (c.data / "store").glob("blog-*.db")
        aside = file.with_name(f"{file.name}.aside")
        aside.mkdir()
        net.cut([(0, 2), (1, 2), (2, 0), (2, 1)])
        until("one replica saves the row", lambda: "saved on 1 of 3" in c.cli("store set", "blog", "alone", "x=1").stdout)
        until("s3 has failed", lambda: a.members() == ["s1", "s2"])
        run(a, "remove", "blog", "s3")
        net.heal()
        until("the resync has started or failed", lambda: c.logged("cannot back up dataset") or list(own_rows(c)) == ["shared"])
        assert "alone" in own_rows(c), "the only copy of an acknowledged row was deleted"
        assert "cannot be saved (Is a directory)" in c.cli("status").stdout, c.cli("status")
        aside.rmdir()
        until("the resync has finished", lambda: "alone" not in own_rows(c))
        assert json.loads(aside.read_text()) == {"patch": "alone", "row": {"x": "1"}}
        until("the error is cleared", lambda: "cannot be saved" not in c.cli("status").stdout)
