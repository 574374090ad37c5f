# One machine, one process, every role: a quorum of one, kept on disk. For a home server, or to try
# things. Others may join later: the same key, and `join` with this machine's address.
key_file: /etc/hivemind/cluster.key
roles: [control, dns, host, names]

control: {bootstrap: true}

dns:
  zones:
    - name: home.arpa

services:
  - name: jellyfin
    port: 8096
    vhosts: [films.home.arpa]
