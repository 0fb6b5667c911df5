# Runs .ci/run for each pull request. It also runs on main, because a new pull request can read only main's compiler cache.
name: pull request

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      # The linters compare with earlier commits.
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0
      - name: Restore the compiler cache
        id: cache
        uses: actions/cache/restore@v4
        with:
          path: ${{ runner.temp }}/ccache
          key: ccache-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: ccache-
      # Tests mount small disks, and make network namespaces.
      - name: Run the tests
        run: |
          docker run --rm --init --privileged -v "$PWD:/source" -w /source \
            -v "$RUNNER_TEMP/ccache:/ccache" -e CCACHE_DIR=/ccache -e CCACHE_MAXSIZE=2G \
            -e GIT_CONFIG_COUNT=1 -e GIT_CONFIG_KEY_0=safe.directory -e GIT_CONFIG_VALUE_0=/source \
            debian:12 .ci/run
      # The commit that repairs a failed test needs the cache most.
      - name: Save the compiler cache
        if: always()
        uses: actions/cache/save@v4
        with:
          path: ${{ runner.temp }}/ccache
          key: ${{ steps.cache.outputs.cache-primary-key }}
