# build.sh installs its own dependencies, so this workflow only provides the toolchain and calls build.sh.
name: test

on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:

permissions:
  contents: read

jobs:
  quick:
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: debian-12, image: 'debian:12'}
          - {name: debian-13, image: 'debian:13', tarball: true}
          - {name: ubuntu-22.04, image: 'ubuntu:22.04'}
          - {name: ubuntu-24.04, image: 'ubuntu:24.04'}
    runs-on: ubuntu-latest
    container: ${{ matrix.image }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/toolchain
      - run: ./build.sh demo --once
      - run: ./build.sh test
      - run: ./build.sh deb
      - run: ./build.sh tarball
        if: matrix.tarball
      - uses: actions/upload-artifact@v4
        if: github.ref_type == 'tag'
        with:
          name: ${{ matrix.name }}
          path: |
            build/deb/*.deb
            build/deb/debug/*.deb
            build/hivemind-*.tar.gz

  nginx:
    strategy:
      fail-fast: false
      matrix:
        nginx: [stable, mainline]
    runs-on: ubuntu-latest
    container:
      image: nginx:${{ matrix.nginx }}
      options: --privileged # some of the tests create network namespaces
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/toolchain
      # The image sets NGINX_VERSION.
      - run: ./build.sh nginx "https://nginx.org/download/nginx-$NGINX_VERSION.tar.gz"
      - run: ./build.sh test --nginx

  integration:
    needs: quick
    runs-on: ubuntu-latest
    container:
      image: debian:bookworm
      options: --privileged # the system tests create network and mount namespaces
    timeout-minutes: 90
    steps:
      # The linters find the new files in the history. Without git, the checkout is only an archive.
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: ./.github/actions/toolchain
      - run: ./build.sh test --integration

  release:
    if: github.ref_type == 'tag'
    needs: [quick, nginx, integration]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          path: build/downloads
      - run: ./build.sh release "$GITHUB_REF_NAME" build/downloads
        env:
          GH_TOKEN: ${{ github.token }}
