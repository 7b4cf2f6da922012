name: Checks
description: Runs .ci/run as root, which installs the programs that its steps need.

inputs:
  step:
    description: The step to run. The default is every check that gates a commit.
    default: ""

runs:
  using: composite
  steps:
    - uses: actions/setup-node@v6
      with: { node-version: 26 }
    - uses: actions/setup-python@v6
      with: { python-version: "3.12" }
    - uses: mamba-org/setup-micromamba@v2
      with: { init-shell: none }
    - shell: bash
      env:
        STEP: ${{ inputs.step }}
      # Some tests start Node as another user, who must be able to reach the checkout.
      run: |
        chmod o+x "$HOME"
        sudo git config --system --add safe.directory '*'
        sudo env "PATH=$PATH" .ci/run ${STEP:+"$STEP"}
