name: isrlab
description: Simulate and check Kafka's replication. The job fails if a guarantee or an expectation is violated.
inputs:
  replay:
    description: Arguments of `isrlab replay --strict`, one command on each line
  sweep:
    description: Arguments of `isrlab sweep --strict`, one command on each line
  check:
    description: Arguments of `isrlab check --strict`, one command on each line
  fuzz:
    description: Arguments of `isrlab fuzz --strict`, one command on each line
runs:
  using: composite
  steps:
    - run: cargo install --locked --path "$GITHUB_ACTION_PATH/cli"
      shell: bash
    - run: '"$GITHUB_ACTION_PATH/.ci/action"'
      shell: bash
      env:
        REPLAY: ${{ inputs.replay }}
        SWEEP: ${{ inputs.sweep }}
        CHECK: ${{ inputs.check }}
        FUZZ: ${{ inputs.fuzz }}
