name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  audit:
    name: npm audit (${{ matrix.folder }})
    strategy:
      fail-fast: false
      matrix:
        folder:
          - .
          - bench
          - conformance
          - conformance/external/applications
          - conformance/external/mongo-apps
          - conformance/external/test-runners
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4.2.2
      - uses: actions/setup-node@v4.4.0
        with:
          node-version: 26
      # The build bundles devDependencies into the package, so they count too.
      - run: npm audit --package-lock-only --include=dev
        working-directory: ${{ matrix.folder }}

  parts:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v4.2.2
      # The job `external` runs the external suites.
      - id: list
        run: |
          names=$(.ci/full --list | grep -v 'the external suite' | cut -d ' ' -f 1 | jq -Rcn '[inputs]')
          echo "names=$names" >>"$GITHUB_OUTPUT"

  full:
    name: .ci/full ${{ matrix.part }}
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    runs-on: ubuntu-24.04
    container:
      image: node:26-bookworm
      options: --privileged --init
    timeout-minutes: 45
    steps:
      # The upgrades build earlier releases from the history.
      - uses: actions/checkout@v4.2.2
        with:
          fetch-depth: 0
      - if: matrix.part == 'cluster-service'
        uses: mamba-org/setup-micromamba@v2.0.5
        with:
          init-shell: none
      - if: matrix.part == 'cluster-service'
        run: |
          micromamba create -y -p "$RUNNER_TEMP/conda" -c conda-forge seaweedfs=4.18
          ln -s "$RUNNER_TEMP/conda/bin/weed" /usr/local/bin
      - run: git config --global --add safe.directory '*'
      - run: .ci/full ${{ matrix.part }}

  external:
    name: Outside suites
    runs-on: ubuntu-24.04
    # The suites name Debian's packages.
    container:
      image: node:26-bookworm
      options: --init
    timeout-minutes: 180
    env:
      CHECKPOINT_DISABLE: '1'
    steps:
      - uses: actions/checkout@v4.2.2
      - uses: actions/setup-dotnet@v4.3.1
        with:
          dotnet-version: 10.0.x
      - uses: actions/setup-go@v5.4.0
        with:
          go-version-file: conformance/external/go/go.mod
          cache-dependency-path: conformance/external/go/go.sum
      - uses: dtolnay/rust-toolchain@1.100.0
      # The last version is the default.
      - uses: actions/setup-java@v4.7.1
        with:
          distribution: temurin
          java-version: |
            17
            25
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - uses: mamba-org/setup-micromamba@v2.0.5
        with:
          init-shell: none
      - name: Install the clients and peer servers
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends azure-cli golang-github-gocql-gocql-dev \
            python3-azure python3-azure-cosmos python3-cassandra python3-lz4 python3-pymongo python3-venv \
            etcd-server postgresql prometheus wine wine64
          bash -c '. .ci/steps.sh && install_patroni'
          npm install --global azurite@3.35.0 mongosh@2.12.0
          python3 -m venv "$RUNNER_TEMP/cqlsh"
          "$RUNNER_TEMP/cqlsh/bin/pip" install cqlsh==6.2.2
          micromamba create -y -p "$RUNNER_TEMP/conda" -c conda-forge \
            mongodb=7.0.34 mongo-tools=100.13.0 kubernetes-helm=4.2.0
          ln -s "$RUNNER_TEMP"/conda/bin/mongo* "$RUNNER_TEMP/conda/bin/helm" "$RUNNER_TEMP/cqlsh/bin/cqlsh" /usr/local/bin
          for release in 3.14 3.15; do
            micromamba create -y -p "$RUNNER_TEMP/python$release" -c conda-forge "python=$release"
            ln -s "$RUNNER_TEMP/python$release/bin/python$release" /usr/local/bin
          done
      # Public test data is not part of this repository. Without it, the last lines list its suites as not run.
      - name: Unpack the archive that the repository variable TEST_DATA_URL names
        if: vars.TEST_DATA_URL != ''
        env:
          TEST_DATA_URL: ${{ vars.TEST_DATA_URL }}
        run: |
          mkdir "$RUNNER_TEMP/data"
          curl --fail --location "$TEST_DATA_URL" | tar -xz -C "$RUNNER_TEMP/data"
      - run: git config --global --add safe.directory '*'
      - run: npm ci
      - run: JAVA_17_HOME="$JAVA_HOME_17_X64" npm run test:external all -- "$RUNNER_TEMP/data"

  image:
    name: Images and the action
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4.2.2
      - uses: actions/setup-node@v4.4.0
        with:
          node-version: 26
      - id: orrery
        uses: ./
        with:
          flags: --port 0
      - run: curl --fail "${ENDPOINT}ready"
        env:
          ENDPOINT: ${{ steps.orrery.outputs.endpoint }}
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq buildah debootstrap debian-archive-keyring
      - run: sudo env "PATH=$PATH" npm run test:external image
      - run: docker build --target emulator . && docker compose up --wait

  seeds:
    name: Full simulator seeds
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4.2.2
      - uses: actions/setup-node@v4.4.0
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm run sim -- --seeds 500 --from 10000000

  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4.2.2
      - uses: actions/setup-node@v4.4.0
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npx vitest run --project fuzz
        env:
          ORRERY_PROPERTY_RUNS: '20'
          ORRERY_PROPERTY_SEED: random

  coverage:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4.2.2
      - uses: actions/setup-node@v4.4.0
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npx vitest run --project unit --coverage
      - uses: actions/upload-artifact@v4.6.2
        with:
          name: coverage
          path: coverage
