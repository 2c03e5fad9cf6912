# Publishes a release from its tag. docs/CONTRIBUTING.md lists its variables and secrets.
# After a partial failure, run the failed jobs again: each skips what is already published.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

env:
  NPM_PACKAGE: ${{ vars.NPM_PACKAGE }}
  NPM_CLIENT_PACKAGE: ${{ vars.NPM_CLIENT_PACKAGE }}
  PYPI_PROJECT: ${{ vars.PYPI_PROJECT }}
  MAVEN_GROUP: ${{ vars.MAVEN_GROUP }}
  NPM_REGISTRY: https://registry.npmjs.org/
  PYPI_INDEX: https://pypi.org/
  MAVEN_PORTAL: https://central.sonatype.com/

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24.16.0
      - run: node src/tools/publish.mjs check
        env:
          # The check only needs to know whether each secret is there.
          MAVEN_TOKEN: ${{ secrets.MAVEN_TOKEN != '' && 'set' || '' }}
          MAVEN_SIGNING_KEY: ${{ secrets.MAVEN_SIGNING_KEY != '' && 'set' || '' }}

  gate:
    needs: check
    uses: ./.github/workflows/ci.yml

  # This job runs the install scripts of dependencies, so it has no secret and cannot write.
  build:
    needs: gate
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24.16.0
      - run: node src/tools/publish.mjs try-image
      - run: node src/tools/publish.mjs build
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: release
          path: dist-release
          if-no-files-found: error
          overwrite: true

  # Nothing is published unless every registry accepts its name and credential.
  credentials:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: pypi
    permissions:
      contents: read
      id-token: write # For trusted publishing.
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24.16.0
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
          path: dist-release
      - run: node src/tools/publish.mjs try-credentials
        env:
          PYPI_FORMER_SOURCE: ${{ vars.PYPI_FORMER_SOURCE }}
          MAVEN_TOKEN: ${{ secrets.MAVEN_TOKEN }}
          MAVEN_SIGNING_KEY: ${{ secrets.MAVEN_SIGNING_KEY }}

  # The other jobs wait for this one, which refuses a version that another commit has published.
  npm:
    needs: credentials
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      id-token: write # For trusted publishing.
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24.16.0
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
          path: dist-release
      - run: node src/tools/publish.mjs npm

  pypi:
    needs: npm
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: pypi
    permissions:
      id-token: write # For trusted publishing.
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
          path: dist-release
      - uses: pypa/gh-action-pypi-publish@ed0c53931b1dc9bd32cbe73a98c7f6766f8a527e # v1.13.0
        with:
          packages-dir: dist-release/pypi
          skip-existing: true

  go:
    needs: npm
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # For the module's tag.
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24.16.0
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
          path: dist-release
      - run: node src/tools/publish.mjs go
        env:
          GH_TOKEN: ${{ github.token }}

  maven:
    needs: npm
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24.16.0
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
          path: dist-release
      - run: node src/tools/publish.mjs maven
        env:
          MAVEN_TOKEN: ${{ secrets.MAVEN_TOKEN }}
          MAVEN_SIGNING_KEY: ${{ secrets.MAVEN_SIGNING_KEY }}

  image:
    needs: npm
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24.16.0
      - run: node src/tools/publish.mjs image
        env:
          GH_TOKEN: ${{ github.token }}

  # The release's page comes last, so that everything can be installed once it is announced.
  github:
    needs: [npm, pypi, go, maven, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24.16.0
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
          path: dist-release
      - run: node src/tools/publish.mjs github
        env:
          GH_TOKEN: ${{ github.token }}
