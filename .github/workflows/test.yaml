name: Test

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 2 * * *"
  workflow_call:

permissions:
  contents: read

jobs:
  quick:
    runs-on: ubuntu-24.04
    container: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$PWD"
      - run: rustup component add clippy rustfmt
      - run: cargo verify --quick

  cluster:
    runs-on: ubuntu-24.04
    container:
      # The testbed needs Debian, root, the host's cgroups, and a cache that is not on overlayfs.
      image: rust:1.95-bookworm
      options: --privileged --init --cgroupns=host
      volumes: [/cache]
      env:
        XDG_CACHE_HOME: /cache
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # Upgrade tests build released commits.
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - uses: mamba-org/setup-micromamba@v2
      - run: git config --global --add safe.directory "$PWD"
      - run: rustup component add clippy rustfmt
      - run: cargo verify ${{ (github.event_name == 'schedule' || github.ref_type == 'tag') && '--full' || '' }}
