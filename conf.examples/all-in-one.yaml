# A single-node cluster with several roles in one process, for a home server or for evaluation.
# Create the key files with `hivemind keygen --cluster /etc/hivemind`. To add a node later, give it
# cluster.key and a token from that directory, and list this machine's address under `join`.
key_file: /etc/hivemind/cluster.key
roles: [control, dns, host, names]

control: {bootstrap: true, root_key: /etc/hivemind/root.key}

dns:
  zones:
    - name: home.arpa

services:
  - name: jellyfin
    port: 8096
    vhosts: [films.home.arpa]
