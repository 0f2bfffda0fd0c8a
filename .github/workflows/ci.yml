name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  quick:
    name: npm test (${{ matrix.os }})
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4.2.2
      - uses: actions/setup-node@v4.4.0
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm test
      - if: runner.os == 'Windows'
        run: npm run test:external windows
      - if: failure()
        uses: actions/upload-artifact@v4.6.2
        with:
          name: logs-${{ matrix.os }}
          path: node_modules/.cache/orrery-tests
          include-hidden-files: true

  pipeline:
    name: .ci/run
    runs-on: ubuntu-24.04
    # The pipeline installs Debian's packages, and its cluster tests create network namespaces.
    container:
      image: node:26-bookworm
      options: --privileged --init
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4.2.2
      - run: git config --global --add safe.directory '*'
      - run: bash .ci/run

  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4.2.2
      - run: docker compose up --build --wait
      - name: Write an item, and read it after a restart
        run: |
          echo '{"id":"1","total":12.5}' | docker compose exec -T orrery tee /data/orders.jsonl
          docker compose exec -T orrery orrery import shop/orders /data/orders.jsonl --partition-key /id
          docker compose stop
          docker compose up --wait
          docker compose exec -T orrery orrery query shop/orders 'SELECT VALUE c.total FROM c' | grep 12.5
      - if: failure()
        run: docker compose logs
