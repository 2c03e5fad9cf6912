name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # release.yml runs the gate for a tag.

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        part: [1/2, 2/2]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # .ci/run installs Debian packages, and the tests create mounts and network namespaces.
    container:
      image: node:24.16.0-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # The upgrade tests build older commits.
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - run: bash .ci/run --part ${{ matrix.part }}
