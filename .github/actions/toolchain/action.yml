name: toolchain
description: Installs GCC 16 and Node.js 26, which the distributions of the jobs do not have.
runs:
  using: composite
  steps:
    - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    - run: ./build.sh gcc
      shell: bash
    - uses: actions/setup-node@v4
      with:
        node-version: 26
