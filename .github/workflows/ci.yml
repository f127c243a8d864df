name: CI

on:
  push:
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - name: Toolchain of rust-toolchain.toml
        run: rustup toolchain install
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cargo/registry
            target
          key: ${{ runner.os }}-${{ hashFiles('Cargo.lock', 'rust-toolchain.toml') }}
      - name: micromamba, which installs cargo-deny, mdBook and Ruff
        uses: mamba-org/setup-micromamba@v2
      - run: .ci/run

  readme:
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-latest, windows-latest]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - name: Toolchain of rust-toolchain.toml
        run: rustup toolchain install
      - run: cargo run -- replay kafka-4485
      - run: cargo test --workspace
      - name: The slow tests of signals, files and sockets
        run: >-
          cargo test --workspace --test integration -- --ignored only_force_replaces_a_file each_kind_of_command_is_repeated
          work_of_unknown_size the_server_survives replays_and_sweeps_continue a_changed_scenario_needs_force an_interrupt_keeps

  minimum-rust:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - name: Test with the rust-version of Cargo.toml
        run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"/\1.0/p' Cargo.toml)
          rustup toolchain install "$version" --profile minimal
          cargo "+$version" test --locked --workspace
