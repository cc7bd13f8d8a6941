# Runs `cargo xtask test --full` each week, without the step `sim`, which simulate.yml runs. For a
# tag, release.yml calls both. The steps are spread over jobs, because GitHub ends a job after 6 h.
name: full

on:
  schedule:
    - cron: "29 1 * * 6"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  full:
    strategy:
      fail-fast: false
      matrix:
        # A unit test of xtask fails when a step or a shard is missing here.
        include:
          - steps: fmt tidy sdk deny pages manual count clippy doc author demo
          - steps: unit benches
          - steps: relays
          - { steps: e2e, shard: 1/6 }
          - { steps: e2e, shard: 2/6 }
          - { steps: e2e, shard: 3/6 }
          - { steps: e2e, shard: 4/6 }
          - { steps: e2e, shard: 5/6 }
          - { steps: e2e, shard: 6/6 }
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      # The tests install their peers from Debian 12.
      image: rust:1.95-bookworm
      # The tests make networks and mounts, wait until orphans are reaped, and start Chromium.
      options: --privileged --init --shm-size 1g
    env:
      REHOME_CORPORA: /tmp/corpora
      REHOME_SHARD: ${{ matrix.shard || '1/1' }}
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests of upgrades build the previous release from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      # The step `install` gets rclone with micromamba.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Prepare what the tests do not install themselves
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          rustup component add clippy rustfmt
          sed -i 's/^Components: main$/& non-free/' /etc/apt/sources.list.d/debian.sources
          apt-get update -q
          apt-get install -y -q --no-install-recommends python3-pip doc-rfc-informational
          python3 .github/corpora/unpack.py /usr/share/doc "$REHOME_CORPORA"
      - run: cargo xtask test --full --only install
      - run: cargo xtask test --full --only build
      - name: Run the steps, all of them even after a failure
        env:
          STEPS: ${{ matrix.steps }}
        run: |
          status=0
          for step in $STEPS; do
            cargo xtask test --full --only "$step" || status=1
          done
          exit "$status"
      - uses: actions/upload-artifact@v5
        if: failure()
        with:
          name: full-logs-${{ strategy.job-index }}
          path: |
            target/e2e/
            target/unit/
          if-no-files-found: ignore
