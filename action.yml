name: isrlab
description: Replay scenarios of Kafka's replication. The job fails if a guarantee or an expectation is violated.
inputs:
  scenarios:
    description: Scenario files, separated by blanks
    required: true
runs:
  using: composite
  steps:
    - run: cargo install --locked --path "$GITHUB_ACTION_PATH/cli"
      shell: bash
    - run: '"$GITHUB_ACTION_PATH/.ci/action"'
      shell: bash
      env:
        SCENARIOS: ${{ inputs.scenarios }}
