"""An attacker with the cluster key forges datagrams in the name of other nodes, with the highest counter. That once
advanced their anti-replay windows, and removed them from the cluster. The frames are built from docs/internals/wire-format.md."""

import ctypes
import ctypes.util
import hashlib
import os
import re
import socket
import struct
from collections import namedtuple
from pathlib import Path

from cluster import until
from secure import Secure, run_ok, is_served

SODIUM = ctypes.CDLL(ctypes.util.find_library("sodium"))
SHARED, HELLO, ANSWER, FULL = 1, 4, 5, 6
HEADER_BYTES, HELLO_BYTES = 27, 87
LAST_COUNTER = (1 << 48) - 2
PROBES = 10  # frames that each node receives after the attack; a muted node is removed within 3 probes

Process = namedtuple("Process", "public_key id salt")


def call(name, sizes, *arguments):
    """Calls libsodium with output buffers of these sizes, and returns their contents."""
    outputs = [ctypes.create_string_buffer(size) for size in sizes]
    assert getattr(SODIUM, name)(*outputs, *arguments) == 0, name
    return [output.raw for output in outputs]


def sized(data):
    return data, ctypes.c_ulonglong(len(data))


def nonce_of(header):
    return header[21:27] + bytes(6)


def encrypt(key, header, context, plain):
    return call("crypto_aead_chacha20poly1305_ietf_encrypt", [len(plain) + 16], None, *sized(plain), *sized(context),
                None, nonce_of(header), key)[0]


def decrypt(key, header, context, sealed):
    return call("crypto_aead_chacha20poly1305_ietf_decrypt", [len(sealed) - 16], None, None, *sized(sealed),
                *sized(context), nonce_of(header), key)[0]


class Attacker:
    def __init__(self, node, seed):
        self.key = bytes.fromhex(Path(re.search(r"key\w*: (\S+)", node.file.read_text())[1]).read_text()[:64])
        public_key, self.secret_key = call("crypto_sign_seed_keypair", [32, 64], seed)
        key_id = hashlib.blake2b(public_key, digest_size=16).digest()[4:]
        self.process = Process(public_key, os.urandom(4) + key_id, os.urandom(8))
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 0))
        self.socket.settimeout(20)

    def header(self, kind, salt):
        key_id = hashlib.blake2b(self.key, digest_size=32).digest()[:4]
        return bytes([kind]) + key_id + struct.pack("<Q", 0) + salt + LAST_COUNTER.to_bytes(6, "little")

    def shared_key(self, header):
        return hashlib.blake2b(b"hivemind datagram" + header[13:21], key=self.key, digest_size=32).digest()

    def session_key(self, peer, sender, receiver):
        """The key from `sender` to `receiver`, with the secret that the attacker shares with `peer`."""
        own = (call("crypto_sign_ed25519_pk_to_curve25519", [32], self.process.public_key)[0],
               call("crypto_sign_ed25519_sk_to_curve25519", [32], self.secret_key)[0])
        other = call("crypto_sign_ed25519_pk_to_curve25519", [32], peer.public_key)[0]
        is_client = self.process.public_key <= peer.public_key
        secret = call(f"crypto_kx_{'client' if is_client else 'server'}_session_keys", [32, 32], *own, other)[is_client]
        text = b"hivemind datagram session" + secret + b"".join(sender) + b"".join(receiver)
        return hashlib.blake2b(text, key=self.key, digest_size=36).digest()[:32]

    def frame(self, kind, sender, receiver):
        header = self.header(kind, sender.salt)
        if kind == SHARED:
            return header + encrypt(self.shared_key(header), header, header, sender.id + b"\0")
        introduction = sender.id[:4] + sender.public_key + receiver.salt
        frame = header + encrypt(self.shared_key(header), header, header + receiver.id, introduction)
        if kind == HELLO:
            return frame
        body = sender.salt if kind == ANSWER else b""
        return frame + encrypt(self.session_key(receiver, sender, receiver), header, frame, body)

    def learn_process(self, node):
        """Sends a hello, and reads the node's public key and salt from the answer."""
        node_id, challenge = bytes.fromhex(node.facts()["id"]), os.urandom(8)
        self.socket.sendto(self.frame(HELLO, self.process, Process(b"", node_id, challenge)), ("127.0.0.1", node.port))
        answer = self.socket.recv(2048)
        header = answer[:HEADER_BYTES]
        introduction = decrypt(self.shared_key(header), header, header + self.process.id, answer[HEADER_BYTES:HELLO_BYTES])
        process = Process(introduction[4:36], node_id, header[13:21])
        key = self.session_key(process, process, self.process)
        assert decrypt(key, header, answer[:HELLO_BYTES], answer[HELLO_BYTES:]) == challenge
        return process

    def attack(self, victims, nodes):
        """Sends each node every kind of frame with each victim's salt: under the victim's key, and under its own."""
        processes = {node.name: self.learn_process(node) for node in nodes}
        forged = {node.name: counter(node, "forged") for node in nodes}
        for node in nodes:
            for victim in (processes[other.name] for other in victims if other is not node):
                for sender in victim, self.process._replace(salt=victim.salt):
                    for kind in SHARED, HELLO, FULL:
                        self.socket.sendto(self.frame(kind, sender, processes[node.name]), ("127.0.0.1", node.port))
                self.socket.sendto(self.frame(ANSWER, victim, processes[node.name]), ("127.0.0.1", node.port))
                forged[node.name] += 2  # the answer and the full frame in the victim's name
        for node in nodes:
            until(f"{node.name} has refused the forgeries", lambda: counter(node, "forged") == forged[node.name])
        self.socket.close()


def counter(node, name):
    return int(node.facts()[f"net.{name}"])


def start_cluster(cluster):
    cluster.found()
    for name, roles in ("c2", "control"), ("c3", "control"), ("d1", "dns"), ("h2", "host"):
        cluster.admit(name, roles)
    cluster.admit("web", "host", "services: [{name: web, port: 8080}]\n")
    until("the service is in DNS", lambda: is_served(cluster.nodes["d1"], "web"))


def expect_no_effect(cluster):
    nodes = cluster.nodes.values()
    received = {node.name: counter(node, "frames_in") for node in nodes}
    for node in nodes:
        until(f"{node.name} receives probes", lambda: counter(node, "frames_in") >= received[node.name] + PROBES, 60)
    assert all(counter(node, "replayed") == 0 for node in nodes)
    assert cluster.nodes["c1"].members() == sorted(cluster.nodes)
    assert is_served(cluster.nodes["d1"], "web")


def test_the_cluster_key_removes_no_host():
    with Secure() as cluster:
        start_cluster(cluster)
        web = cluster.nodes["web"]
        Attacker(web, os.urandom(32)).attack([web], list(cluster.nodes.values()))
        expect_no_effect(cluster)


def test_a_revoked_node_removes_no_member():
    with Secure() as cluster:
        start_cluster(cluster)
        revoked = cluster.nodes.pop("h2")
        run_ok(cluster.nodes["c1"], "revoke", "h2")
        revoked.kill()
        nodes = list(cluster.nodes.values())
        Attacker(revoked, bytes.fromhex((revoked.data / "node.key").read_text())).attack(nodes, nodes)
        expect_no_effect(cluster)
