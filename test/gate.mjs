/**
 * The slow files that `.ci/run` runs, by the start of their paths. All others run in `.ci/full`.
 *
 * A file belongs here if it is directed, and guards stored data, replication, access or a released interface.
 * In one process, it should also cost no more than about ten seconds of CPU.
 */
export const GATE_FILES = {
  inProcess: [
    'src/account/',
    'src/backup/',
    'src/cli/',
    'src/cluster/',
    'src/deployment/',
    'src/engine/items/',
    'src/engine/metering/',
    'src/log/objects/',
    'src/log/spare-segments.',
    'src/partition/flush/flusher.',
    'src/partition/flush/write-pace.',
    'src/partition/history/',
    'src/partition/host/partition-host.',
    'src/partition/unique/',
    'src/partition/write/transaction.',
    'src/region/jobs/',
    'src/store/',
    'test/integration/api/cassandra/logged-batches.',
    'test/integration/api/partial-writes.',
    'test/integration/api/sign-in.',
    'test/integration/api/sql/bulk.',
    'test/integration/cli/live-restore.',
    'test/integration/cli/restores.',
    'test/integration/engine/range-splits.',
    'test/integration/engine/unique-keys.',
    'test/integration/merge/convergence.',
    'test/integration/region/trimmed-logs.',
    'test/integration/replication/clocks.',
    'test/integration/replication/compound-faults.',
    'test/integration/replication/levels.',
    'test/integration/server/route-guard.',
    'test/integration/store/',
    'test/simulation/cluster/full-stop.',
  ],
  /** `kill -9`, a restore, the frames of .NET, and the data and interfaces of the releases. */
  processes: ['test/e2e/recovery.', 'test/e2e/backup.', 'test/e2e/direct-', 'test/e2e/released-'],
  /** Below `conformance`: the previous release's data in all five APIs, failovers, and the examples. */
  clients: ['suites/released-data.', 'suites/mongo/replica-set.', 'suites/region-names.', 'suites/example.'],
};
