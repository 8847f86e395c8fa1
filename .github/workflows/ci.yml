# Runs the parts of `make test-all`, one job each. The part `ci` is .ci/run.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  BELLWETHER_YES: "1"

jobs:
  make:
    name: ${{ matrix.part }}
    # Provides rustup, Maven, Chromium and shellcheck.
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        part: [ci, other-areas, default-features, fail-points, install, rustdoc]
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false

      # The build and the components need more than the 14 GB that a runner guarantees.
      - name: Free disk space
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup /opt/hostedtoolcache/CodeQL

      - name: Prepare the system
        run: |
          # scripts/image downloads packages without updating the lists.
          sudo apt-get update -q
          # Tests of ICMP checks use ping sockets, and some tests run programs as another user.
          sudo sysctl -w net.ipv4.ping_group_range='0 2147483647'
          chmod o+x "$HOME"

      # The oldest supported version, so that a new lint does not fail an unrelated change.
      - name: Install Rust
        run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          rustup toolchain install "$version" --profile minimal --component clippy,rustfmt
          rustup default "$version"

      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-python@v6
        id: python
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none

      # Cargo never deletes old artifacts, so a change of dependencies starts from an empty cache. The virtual
      # environments of components link to one Python version.
      - uses: actions/cache@v5
        env:
          PREFIX: ${{ matrix.part }}-${{ steps.python.outputs.python-version }}-${{ hashFiles('Cargo.lock', 'Cargo.toml') }}
        with:
          path: |
            ~/.cache/bellwether
            ~/.cargo/registry/index
            ~/.cargo/registry/cache
            ~/.npm
          key: ${{ env.PREFIX }}-${{ hashFiles('scripts/components.d/**', 'scripts/lib.sh', 'ui/package-lock.json') }}
          restore-keys: ${{ env.PREFIX }}-

      # As root, because tests of file ownership are skipped otherwise, and a skip fails the job. The scripts then also
      # install the packages that they need, such as libfaketime and monitoring-plugins-basic.
      - name: make test-all PART=${{ matrix.part }}
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" make test-all PART=${{ matrix.part }}

      - name: Return the files to the runner's user
        if: always()
        run: sudo chown -R "$(id -u):$(id -g)" "$HOME"
