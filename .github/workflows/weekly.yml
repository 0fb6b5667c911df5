# Once a week, runs the parts of `tests/run.sh --deep` that CI leaves out.
name: weekly

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        part: [slow, page-delayed, tsan, packages, asan-sim, asan-storage, asan-engine, asan-service, fuzz]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      PART: ${{ matrix.part }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0
      # Tests mount small disks, and make network namespaces.
      - name: Run the part
        run: |
          docker run --rm --init --privileged -v "$PWD:/source" -w /source -e PART \
            -e GIT_CONFIG_COUNT=1 -e GIT_CONFIG_KEY_0=safe.directory -e GIT_CONFIG_VALUE_0=/source \
            debian:12 sh -c 'packaging/install-deps.sh --neighbours && tests/run.sh --part "$PART"'
