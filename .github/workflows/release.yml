# A tag such as v0.3.0 publishes archives, wheels and a source distribution.
# Started manually, this only builds and tests them.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  playground:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - name: The tag is the version
        if: github.ref_type == 'tag'
        run: |
          grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
          grep -Fx "version: ${GITHUB_REF_NAME#v}" CITATION.cff
      - run: rustup toolchain install
      - run: source .ci/common && build_module
      - uses: actions/upload-artifact@v4
        with:
          name: playground
          path: |
            target/wasm32-unknown-unknown/web/isrlab_playground.wasm
            target/wasm32-unknown-unknown/web/isrlab-licenses.txt

  build:
    needs: playground
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-latest, target: x86_64-unknown-linux-gnu }
          - { runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-gnu }
          - { runner: macos-15-intel, target: x86_64-apple-darwin }
          - { runner: macos-latest, target: aarch64-apple-darwin }
          - { runner: windows-latest, target: x86_64-pc-windows-msvc }
    runs-on: ${{ matrix.runner }}
    steps:
      # Built-in scenarios must have the same bytes on every system, and cli/LICENSE is a link.
      - run: git config --global core.autocrlf false && git config --global core.symlinks true
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with: { python-version: "3.12" }
      # pip installs the files of this folder beside the program, where `play --export` looks.
      - uses: actions/download-artifact@v4
        with: { name: playground, path: cli/isrlab.data/scripts }
      - uses: PyO3/maturin-action@v1
        with:
          target: ${{ matrix.target }}
          manylinux: "2014"
          args: --locked --profile dist --manifest-path cli/Cargo.toml --out wheels
      # action.yml downloads the archive by this name.
      - run: .ci/archive wheels/*.whl isrlab-${{ matrix.target }}
      - uses: actions/upload-artifact@v4
        with:
          name: release-${{ matrix.target }}
          path: |
            wheels/*.whl
            isrlab-*.tar.gz

  sources:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with: { python-version: "3.10" }
      - run: rustup toolchain install
      - run: cargo package --locked --workspace --exclude '*-tests'
      - run: pip install 'maturin>=1.9,<2' && maturin sdist --manifest-path cli/Cargo.toml --out wheels
      - run: pip install wheels/*.tar.gz && python .ci/installed.py "$(command -v isrlab)"
      - uses: actions/upload-artifact@v4
        with: { name: sdist, path: wheels }

  publish:
    if: github.event_name == 'push'
    needs: [build, sources]
    runs-on: ubuntu-latest
    environment: pypi
    permissions:
      contents: write
      id-token: write
    steps:
      - uses: actions/download-artifact@v4
        with: { pattern: release-*, merge-multiple: true }
      - uses: actions/download-artifact@v4
        with: { name: sdist, path: wheels }
      # In this order, the job can run again after a failure.
      - uses: pypa/gh-action-pypi-publish@release/v1
        with: { packages-dir: wheels, skip-existing: true }
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --generate-notes wheels/* isrlab-*.tar.gz
        env:
          GH_TOKEN: ${{ github.token }}
