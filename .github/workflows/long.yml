name: Long runs

on:
  schedule:
    - cron: '17 2 * * 0'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: node:24.16.0-bookworm
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        script:
          - test:long
          - test:long -- drills
          - test -- --io-threads 2 cluster
          - acceptance
          - sim -- --seeds 1000
          - sim -- --client --seeds 3000
          - sim -- --primitives --seeds 5000
          - sim -- --planted
          - chaos -- --minutes 10
          - chaos -- --minutes 10 --io-threads 2
          - guards -- --minutes 10
          - retries -- --operations 10000000 --clients 1000
          - audit-soak -- --minutes 10
          - contention
          - conformance -- --planted
          - churn -- --minutes 60
          - malformed -- --minutes 10
          - recovery -- --rounds 3
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade tests build older commits.
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install the programs that the tests need
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update
          node test/repo/prerequisites.mjs | xargs apt-get install -y --no-install-recommends
      - run: npm run ${{ matrix.script }}
