# build.sh installs its own dependencies, so this workflow only calls build.sh.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  quick:
    strategy:
      fail-fast: false
      matrix:
        debian: [bookworm, trixie]
    runs-on: ubuntu-latest
    container: debian:${{ matrix.debian }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: ./build.sh demo --once
      - run: ./build.sh test
      - run: ./build.sh deb

  integration:
    needs: quick
    runs-on: ubuntu-latest
    container:
      image: debian:bookworm
      options: --privileged # the system tests create network and mount namespaces
    timeout-minutes: 90
    steps:
      # The upgrade test builds the previous release from the history. Without git, the checkout is only an archive.
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - run: ./build.sh test --integration
