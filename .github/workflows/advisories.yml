# Compares the locked crates with the RustSec database each week, and before each release.
name: advisories

on:
  schedule:
    - cron: "43 4 * * 1"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  advisories:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container:
      image: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: cargo install --locked cargo-deny
      - run: cargo deny --locked check advisories
