name: Full tests

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        part: [searches, instructions, seeds, mutants, readers, yaml, recorder, kafka-tests, brokers, python, browser, wasm, platforms, package]
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - name: Toolchain of rust-toolchain.toml
        run: rustup toolchain install
      - name: micromamba, which installs mdBook, yq and actionlint
        if: matrix.part == 'wasm' || matrix.part == 'yaml' || matrix.part == 'platforms'
        uses: mamba-org/setup-micromamba@v2
      - name: Allow user namespaces, which Ubuntu restricts since 24.04
        if: matrix.part == 'brokers'
        run: unshare -rn true || sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/full ${{ matrix.part }}

  advisories:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install
      - uses: mamba-org/setup-micromamba@v2
      - run: source .ci/common && cargo_deny advisories
