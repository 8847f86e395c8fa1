# Builds and publishes the release for a tag vX.Y.Z: the files of `make dist` for each architecture.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

defaults:
  run:
    # With pipefail, and also in the container.
    shell: bash

jobs:
  version:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      version: ${{ steps.read.outputs.version }}
      rust: ${{ steps.read.outputs.rust }}
      image: ${{ steps.read.outputs.image }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Compare the tag with the version of the workspace
        id: read
        run: |
          version=${GITHUB_REF_NAME#v}
          grep -qxF "version = \"$version\"" Cargo.toml ||
            { echo "::error file=Cargo.toml::The tag $GITHUB_REF_NAME is not the workspace's version"; exit 1; }
          {
            echo "version=$version"
            sed -n 's/^rust-version = "\(.*\)"/rust=\1/p' Cargo.toml
            echo "image=ghcr.io/${GITHUB_REPOSITORY,,}"
          } >>"$GITHUB_OUTPUT"

  ci:
    needs: version
    uses: ./.github/workflows/ci.yml

  # Without caches, so that a release contains nothing from an earlier run.
  build:
    needs: version
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    # Debian 12 provides the libraries of the images.
    container: rust:${{ needs.version.outputs.rust }}-bookworm
    timeout-minutes: 180
    env:
      BELLWETHER_YES: "1"
      IMAGE: ${{ needs.version.outputs.image }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
          package-manager-cache: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Prepare the system
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update -q
      - run: make dist
      - uses: actions/upload-artifact@v6
        with:
          name: release-${{ matrix.arch }}
          path: target/dist/
          if-no-files-found: error

  # The only job with write access. It runs no code from the repository or its dependencies.
  publish:
    needs: [version, ci, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      VERSION: ${{ needs.version.outputs.version }}
      IMAGE: ${{ needs.version.outputs.image }}
    steps:
      - uses: actions/download-artifact@v7
        with:
          pattern: release-*
      # Each architecture has built the chart, and one copy remains.
      - name: Verify and merge the architectures
        run: |
          for directory in release-*; do
            (cd "$directory" && sha256sum --check SHA256SUMS && mv bellwether* ..)
          done
      - name: Push the image and the chart
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          for bin in bellwether bellwether-agent; do
            image=$IMAGE${bin#bellwether}:$VERSION
            for arch in amd64 arm64; do
              skopeo copy "oci-archive:$bin-$VERSION-linux-$arch.image.tar" "docker://$image-$arch"
            done
            docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          done
          helm push "bellwether-$VERSION.tgz" "oci://${IMAGE%/*}/charts"
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum bellwether* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "Bellwether $VERSION" \
            --notes "Image: \`$IMAGE:$VERSION\`. Changes: $GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md" \
            bellwether* SHA256SUMS
