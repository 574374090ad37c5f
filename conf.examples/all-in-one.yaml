# A single-node cluster with several roles in one process, for a home server or for evaluation.
# To add a node later, give it the same cluster key and list this machine's address under `join`.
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
