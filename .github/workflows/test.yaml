name: Test

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      full:
        description: Run the suites of cargo verify --full
        type: boolean
        default: true
  workflow_call:
    inputs:
      full:
        type: boolean
        required: true

permissions:
  contents: read

jobs:
  quick:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container: rust:1.95.0-bookworm
    env:
      CARGO_INCREMENTAL: "0"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - run: rustup component add clippy rustfmt
      - run: cargo verify --quick

  default:
    if: ${{ !inputs.full && github.event_name != 'schedule' }}
    uses: ./.github/workflows/verify.yaml

  # `cargo verify --full`, split to fit a runner's time and disk. A unit test checks that no suite is missing.
  full:
    if: ${{ inputs.full || github.event_name == 'schedule' }}
    strategy:
      fail-fast: false
      matrix:
        suites:
          - packages,format,lint,test,test-full,differential,document,dependencies
          - scenarios,scenarios-full,simulator-build,simulate,simulate-open,simulate-full,simulate-shard,endure,simulate-open-full,enumerate
          - packages,build,upstream,upstream-full,mover,shards,cgroup,nemesis-shard,mixed,nemesis,nemesis-synchronous
          - packages,capacity
          - packages,build,cluster-build,cluster,cluster-exclusive,cluster-release
          - packages,build,cluster-build,cluster-full
    uses: ./.github/workflows/verify.yaml
    with:
      suites: ${{ matrix.suites }}
