name: Long runs

on:
  schedule:
    - cron: '17 2 * * *'
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  groups:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.table.outputs.names }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: table
        name: Read the groups from test/tiers.txt
        shell: bash
        run: |
          # The group containers needs cgroups of version 1, which these runners do not have.
          names=$(bash .ci/long --groups | grep -vx containers | jq -Rnc '[inputs]')
          echo "names=$names" >> "$GITHUB_OUTPUT"

  long:
    needs: groups
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # .ci/long installs Debian packages, and the tests create mounts and network namespaces.
    container:
      image: node:24.16.0-bookworm
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        group: ${{ fromJSON(needs.groups.outputs.names) }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # The upgrade tests build older commits.
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      - run: bash .ci/long "$GROUP"
        env:
          GROUP: ${{ matrix.group }}
