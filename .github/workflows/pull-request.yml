# Runs .ci/run for each pull request.
name: pull request

on: pull_request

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
      # Tests mount small disks, and make network namespaces.
      - name: Run the tests
        run: |
          docker run --rm --init --privileged -v "$PWD:/source" -w /source \
            -e GIT_CONFIG_COUNT=1 -e GIT_CONFIG_KEY_0=safe.directory -e GIT_CONFIG_VALUE_0=/source \
            debian:12 .ci/run
