# This definition has not been tried on a hosted runner.
name: CI

on:
  pull_request:
  push:
    branches: [main]
    tags: ["*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        # Tags and manual runs also get the full jobs and the release files.
        command: >-
          ${{ fromJSON((github.ref_type == 'tag' || github.event_name == 'workflow_dispatch')
          && '[".ci/run", "scripts/package --image",
          "scripts/test --full long", "scripts/test --full compilers",
          "scripts/test --full compat", "scripts/test --full packaging",
          "scripts/test --full asan", "scripts/test --full tsan"]'
          || '[".ci/run"]') }}
    name: ${{ matrix.command }}
    runs-on: ubuntu-latest
    timeout-minutes: 300
    container:
      image: debian:12
      options: --init --privileged  # tests create network and mount namespaces
    steps:
      - run: apt-get update && apt-get install -y ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # the compatibility tests build earlier releases
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: ${{ matrix.command }}
      - if: startsWith(matrix.command, 'scripts/package')
        uses: actions/upload-artifact@v4
        with:
          name: release-files
          path: build/packages
