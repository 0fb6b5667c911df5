# For a tag such as v0.10.0: runs the tests, builds the packages, the portable programs and the images, and attaches them
# with their checksums to a draft of the release.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      # The upgrade test builds the last release from the history.
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0
      # It installs the servers that Debian lacks, such as MongoDB.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: ${{ runner.temp }}/micromamba
          init-shell: none
      # Tests mount small disks, and make network namespaces.
      - name: Run all tests
        run: |
          docker run --rm --init --privileged -v "$PWD:/source" -w /source \
            -v "$RUNNER_TEMP/micromamba:/usr/local/bin/micromamba:ro" \
            -e GIT_CONFIG_COUNT=1 -e GIT_CONFIG_KEY_0=safe.directory -e GIT_CONFIG_VALUE_0=/source \
            debian:12 tests/run.sh --release

  build:
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check that the tag is the version of the program and of the chart
        run: |
          version=${GITHUB_REF_NAME#v}
          grep -F "project(weirhouse VERSION $version " CMakeLists.txt
          grep -Fx "appVersion: \"$version\"" packaging/helm/weir/Chart.yaml
          echo "VERSION=$version" >> "$GITHUB_ENV"
      # The files get the commit's time, which git tells only in a folder that it trusts.
      - name: Build the package and the portable program
        run: |
          mkdir packages
          docker run --rm -v "$PWD:/source" -w /source \
            -e GIT_CONFIG_COUNT=1 -e GIT_CONFIG_KEY_0=safe.directory -e GIT_CONFIG_VALUE_0=/source \
            debian:12 packaging/build.sh --out packages
      - name: Build the image from that program
        run: |
          mkdir "$RUNNER_TEMP/archive"
          tar -xzf packages/weir-*-linux-*.tar.gz -C "$RUNNER_TEMP/archive" --strip-components=1
          docker build -t "weir:$VERSION" "$RUNNER_TEMP/archive"
          docker run --rm "weir:$VERSION" version | grep -F "weir $VERSION"
          docker save -o "packages/weir-$VERSION-image-$ARCH.tar" "weir:$VERSION"
          gzip -n "packages/weir-$VERSION-image-$ARCH.tar"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.arch }}
          path: packages/
          if-no-files-found: error

  release:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
      - name: Compute the checksums
        run: sha256sum -- weir* > SHA256SUMS
      - name: Draft the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Weirhouse ${GITHUB_REF_NAME#v}" weir* SHA256SUMS
