# The gate of docs/internals/ci.md. This workflow has not run on GitHub yet.
name: gate
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: true
jobs:
  gate:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
      # Tests mount file systems, make network namespaces, and need an init that reaps their servers.
      options: --init --cap-add SYS_ADMIN --cap-add NET_ADMIN --device /dev/fuse --security-opt apparmor=unconfined
    steps:
      - name: Install git, without which the checkout is no clone
        run: apt-get update -q && apt-get install -y -q --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/cache@v4
        with:
          path: ~/.cache
          key: gate-${{ github.sha }}
          restore-keys: gate-
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
