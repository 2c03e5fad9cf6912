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
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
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
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          fetch-depth: 0 # The upgrade tests build older commits.
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          init-shell: none
      - run: bash .ci/long "$GROUP"
        env:
          GROUP: ${{ matrix.group }}
