name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yaml

  quickstart:
    uses: ./.github/workflows/quickstart.yaml

  macos-plugin:
    runs-on: macos-15
    steps:
      - uses: actions/checkout@v5
      - name: Build the plugin for both architectures
        run: |
          rustup default 1.95
          rustup target add aarch64-apple-darwin x86_64-apple-darwin
          cargo build --release --locked --package pipeline-operator --bin kubectl-pipeline \
            --target aarch64-apple-darwin --target x86_64-apple-darwin
          mkdir plugins
          cp target/aarch64-apple-darwin/release/kubectl-pipeline plugins/kubectl-pipeline-darwin-arm64
          cp target/x86_64-apple-darwin/release/kubectl-pipeline plugins/kubectl-pipeline-darwin-amd64
          plugins/kubectl-pipeline-darwin-arm64 --version
      - uses: actions/upload-artifact@v4
        with:
          name: macos-plugins
          path: plugins
          if-no-files-found: error

  release:
    needs: [test, quickstart, macos-plugin]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/download-artifact@v4
        with:
          name: macos-plugins
          path: ${{ runner.temp }}/plugins
      - name: Check the tag and name the image
        run: |
          grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
          echo "VERSION=${GITHUB_REF_NAME#v}" >> "$GITHUB_ENV"
          echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}" >> "$GITHUB_ENV"
      - name: Install the toolchains
        run: |
          rustup default 1.95
          rustup target add aarch64-unknown-linux-gnu
          sudo apt-get update
          sudo apt-get install --yes gcc-aarch64-linux-gnu qemu-user skopeo
      - name: Build the release
        run: |
          cargo testbed release --twice --repository "$IMAGE" --macos-plugins "$RUNNER_TEMP/plugins" \
            --download-url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME"
          skopeo inspect --raw "oci-archive:target/dist/pipelineoperator-$VERSION.oci.tar" |
            jq --exit-status '[.manifests[].platform.architecture] | sort == ["amd64", "arm64"]'
      - name: Push the image, the OLM bundle and the chart
        env:
          TOKEN: ${{ github.token }}
        working-directory: target/dist
        run: |
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
          skopeo copy --all "oci-archive:pipelineoperator-$VERSION.oci.tar" "docker://$IMAGE:$VERSION"
          skopeo copy --all "oci-archive:pipelineoperator-bundle-$VERSION.oci.tar" "docker://$IMAGE-bundle:$VERSION"
          helm push "pipelineoperator-$VERSION.tgz" "oci://$IMAGE/charts"
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          cat - CHANGELOG.md > "$RUNNER_TEMP/notes.md" << END
          Install with the manifest or with Helm:

              kubectl apply -f $GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME/operator.yaml
              helm install pipelineoperator oci://$IMAGE/charts/pipelineoperator --version $VERSION

          END
          find target/dist -maxdepth 1 -type f \
            -exec gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file "$RUNNER_TEMP/notes.md" {} +
