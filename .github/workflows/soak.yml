# Each night continues the soak of the previous night; see tests/README.md.
name: soak

on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency: soak

jobs:
  soak:
    runs-on: ubuntu-latest
    container:
      image: debian:bookworm
      options: --privileged # the system tests create network and mount namespaces
    timeout-minutes: 340
    steps:
      # Some tests build earlier releases from the history. Without git, the checkout is only an archive.
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git zstd
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: ./.github/actions/toolchain
      - uses: actions/cache/restore@v4
        with:
          key: soak-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: soak-
          path: |
            build/logs/soak
            build-fuzz/found
      - run: ./build.sh soak 300
      - uses: actions/cache/save@v4
        if: always()
        with:
          key: soak-${{ github.run_id }}-${{ github.run_attempt }}
          path: |
            build/logs/soak
            build-fuzz/found
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: soak
          path: |
            build/logs/soak
            build-fuzz/*-crash-*
            build-fuzz/*-leak-*
            build-fuzz/*-oom-*
            build-fuzz/*-timeout-*
