# Runs the simulator each night: the hosts' lists, and new seeds. The log names the command that
# replays each violation. For a tag, release.yml calls this workflow.
name: simulate

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  simulate:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    container:
      image: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: cargo build --profile dist --locked -p rehome-sim
      - run: cargo xtask test --full --only sim
