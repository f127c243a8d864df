name: isrlab
description: Simulate and check Kafka's replication. The job fails if a guarantee or an expectation is violated.
inputs:
  replay:
    description: Arguments of `isrlab replay --strict`, one command on each line
  sweep:
    description: Arguments of `isrlab sweep --strict`, one command on each line
  worst:
    description: Arguments of `isrlab worst --strict`, such as --baseline, one command on each line
  check:
    description: Arguments of `isrlab check --strict`, one command on each line
  fuzz:
    description: Arguments of `isrlab fuzz --strict`, one command on each line
runs:
  using: composite
  steps:
    - name: Download the release of this tag
      id: download
      shell: bash
      env:
        REPOSITORY: ${{ github.action_repository }}
        REF: ${{ github.action_ref }}
      run: |
        mkdir -p "$RUNNER_TEMP/isrlab/bin"
        cd "$RUNNER_TEMP/isrlab/bin"
        echo "$RUNNER_TEMP/isrlab/bin" >>"$GITHUB_PATH"
        case $RUNNER_OS-$RUNNER_ARCH in
          Linux-X64) target=x86_64-unknown-linux-gnu ;;
          Linux-ARM64) target=aarch64-unknown-linux-gnu ;;
          macOS-X64) target=x86_64-apple-darwin ;;
          macOS-ARM64) target=aarch64-apple-darwin ;;
          Windows-X64) target=x86_64-pc-windows-msvc ;;
        esac
        url=$GITHUB_SERVER_URL/$REPOSITORY/releases/download/$REF/isrlab-$target.tar.gz
        if [[ $REF == v[0-9]* ]] && curl --fail --silent --show-error --location --retry 3 --output ../release.tar.gz "$url"; then
          tar -xzf ../release.tar.gz --strip-components 1
        else
          echo "No released binary was downloaded, so isrlab comes from the cache or is built."
          cd "$GITHUB_ACTION_PATH"
          sources=$(find Cargo.* cli kafka models playground reports runner scenarios sim -type f |
            sort | tr '\n' '\0' | xargs -0 cat | git hash-object --stdin)
          echo "cache-key=isrlab-${ImageOS:-$RUNNER_OS}-$RUNNER_ARCH-$sources" >>"$GITHUB_OUTPUT"
        fi
    - if: steps.download.outputs.cache-key
      id: cache
      uses: actions/cache/restore@v4
      with:
        path: ${{ runner.temp }}/isrlab/bin
        key: ${{ steps.download.outputs.cache-key }}
    - if: steps.download.outputs.cache-key && steps.cache.outputs.cache-hit != 'true'
      id: build
      shell: bash
      working-directory: ${{ github.action_path }}
      run: cargo install --locked --force --path cli --root "$RUNNER_TEMP/isrlab"
    # Saved now, because a job that finds a violation would not save it at its end.
    - if: steps.build.outcome == 'success'
      uses: actions/cache/save@v4
      with:
        path: ${{ runner.temp }}/isrlab/bin
        key: ${{ steps.download.outputs.cache-key }}
    - run: '"$GITHUB_ACTION_PATH/.ci/action"'
      shell: bash
      env:
        REPLAY: ${{ inputs.replay }}
        SWEEP: ${{ inputs.sweep }}
        WORST: ${{ inputs.worst }}
        CHECK: ${{ inputs.check }}
        FUZZ: ${{ inputs.fuzz }}
