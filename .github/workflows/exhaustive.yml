# Injects every failure of which ci.yml tries a sample.
name: exhaustive

on:
  schedule:
    - cron: '23 1 * * 6'
  workflow_dispatch:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: '1.95'

jobs:
  test-all:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      # The runner's Chromium aborts with "No usable sandbox".
      - run: sudo ln -sf /usr/bin/google-chrome /usr/bin/chromium
      - run: sudo apt-get update -qq && sudo apt-get install -qq busybox
      - run: make test-all
