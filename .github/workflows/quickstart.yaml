# Runs what the testbed cannot: Docker, kind and the official server images.
name: Quickstart

on:
  pull_request:
  push:
    branches: [main]
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: helm/kind-action@ef37e7f390d99f746eb8b610417061a60e82a6cc # v1.14.0
        with:
          cluster_name: kind
      - name: Run the commands of docs/quickstart.md
        run: |
          sed -n 's/^\$ //p' docs/quickstart.md > "$RUNNER_TEMP/quickstart.sh"
          bash -euxo pipefail "$RUNNER_TEMP/quickstart.sh"
      - name: Show the cluster's state
        if: failure()
        run: .github/scripts/show-cluster.sh

  official-images:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Raise the inotify limits for four nodes
        run: sudo sysctl fs.inotify.max_user_instances=512 fs.inotify.max_user_watches=524288
      - uses: helm/kind-action@ef37e7f390d99f746eb8b610417061a60e82a6cc # v1.14.0
        with:
          cluster_name: kind
          config: .github/kind.yaml
      - name: Build the image and the plugin as the quickstart does
        run: |
          sed -En 's/^\$ ((docker|kind) )/\1/p' docs/quickstart.md > "$RUNNER_TEMP/build.sh"
          bash -euxo pipefail "$RUNNER_TEMP/build.sh"
          echo "$PWD/target/plugin" >> "$GITHUB_PATH"
      - name: Install the operator
        run: |
          kubectl apply -f example/operator.yaml
          kubectl rollout status deployment/pipelineoperator --timeout=5m
      - name: Fail over with each image
        run: .github/scripts/official-images.sh
      - name: Run the cluster tests that need only a kubeconfig
        run: |
          rustup default 1.95.0
          export TESTBED_KUBECONFIG="$RUNNER_TEMP/kubeconfig"
          kind get kubeconfig > "$TESTBED_KUBECONFIG"
          grep -v '^#' integration/tests/cluster/any-cluster.txt |
            xargs cargo test --locked --package integration --test cluster -- --test-threads=2 --exact
      - name: Lose the master's node
        run: .github/scripts/lost-node.sh docker network disconnect kind
      - name: Show the cluster's state
        if: failure()
        run: .github/scripts/show-cluster.sh
