# Runs the README's test command at each push and pull request. For a tag, release.yml calls it.
name: test

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    container:
      # The tests install their peers from Debian 12.
      image: rust:1.95-bookworm
      # They make networks and mounts, wait until orphans are reaped, and start Chromium.
      options: --privileged --init --shm-size 1g
    steps:
      - uses: actions/checkout@v5
        with:
          # The instructions of a call are compared with those of the commit before.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      - name: Prepare what the tests do not install themselves
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          rustup component add clippy rustfmt
          apt-get update -q
          apt-get install -y -q --no-install-recommends python3-pip
      - run: cargo xtask test
      - uses: actions/upload-artifact@v5
        if: failure()
        with:
          name: end-to-end-logs
          path: target/e2e/
          if-no-files-found: ignore
