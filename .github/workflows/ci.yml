name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
    inputs:
      slot:
        description: A section of ci/long_tests.txt (by default the commit decides)
        type: string

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.head_ref || github.run_id }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # Debian 12 with git and Node 26. `./dev` installs gcc and CMake with micromamba.
      image: node:26-bookworm
      # Tests mount file systems and create network namespaces.
      options: --privileged --init
    env:
      XDG_CACHE_HOME: /var/cache/lockstep
      CCACHE_MAXSIZE: 2G
      LOCKSTEP_SLOT: ${{ inputs.slot }}
    steps:
      - uses: actions/checkout@v4
        with:
          # The linters and the tests of released programs read earlier commits.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache@v4
        with:
          path: /var/cache/lockstep
          key: compiled-${{ github.sha }}
          restore-keys: compiled-
      - run: bash .ci/run
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: failures
          path: |
            failures/
            build/Testing/*.xml
            build-fuzz/*-crash-*
            build-fuzz/*-timeout-*
            build-fuzz/*-oom-*
