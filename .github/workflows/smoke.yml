# Smoke-tests the macOS and FreeBSD builds, which "make ci" compiles but cannot run.
name: smoke
on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call: # for a tag, from release.yml
permissions:
  contents: read

jobs:
  macos:
    runs-on: macos-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with: {go-version-file: go.mod}
      - run: make static-pure
      - run: scripts/smoke ./lockrun

  freebsd:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with: {go-version-file: go.mod}
      - run: make static-pure GOOS=freebsd
      - uses: vmactions/freebsd-vm@v1
        with:
          usesh: true
          copyback: false
          run: scripts/smoke ./lockrun
