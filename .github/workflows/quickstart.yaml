name: Quickstart

on:
  pull_request:
  push:
    branches: [main]
  workflow_call:

permissions:
  contents: read

jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: helm/kind-action@v1
        with:
          cluster_name: kind
      - name: Run the commands of docs/quickstart.md
        run: |
          sed -n 's/^\$ //p' docs/quickstart.md > "$RUNNER_TEMP/quickstart.sh"
          bash -euxo pipefail "$RUNNER_TEMP/quickstart.sh"
      - name: Show the cluster's state
        if: failure()
        run: |
          kubectl get pods,events --output wide
          kubectl describe pipeline
          kubectl logs --selector app.kubernetes.io/name=pipelineoperator --tail 200
