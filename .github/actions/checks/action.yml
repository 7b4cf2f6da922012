name: Checks
description: Runs .ci/run as root, which installs the programs that its steps need.

inputs:
  arguments:
    description: The arguments of .ci/run, such as the name of a step.
    required: true

runs:
  using: composite
  steps:
    - uses: actions/setup-node@v7
      with: { node-version: 26 }
    - uses: actions/setup-python@v7
      with: { python-version: "3.15" }
    - uses: actions/setup-java@v6
      with: { distribution: temurin, java-version: 25 }
    - uses: mamba-org/setup-micromamba@v3
      with: { init-shell: none }
    - shell: bash
      env:
        ARGUMENTS: ${{ inputs.arguments }}
      # Some tests start Node as another user, who must be able to reach the checkout.
      run: |
        chmod o+x "$HOME"
        sudo git config --system --add safe.directory '*'
        sudo env "PATH=$PATH" .ci/run $ARGUMENTS
