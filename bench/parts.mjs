// Every part of the benchmark, with the flags that it reads. README.md says what each measures.

import { measureCassandra } from './apis/cassandra.mjs';
import { measureGremlin } from './apis/gremlin.mjs';
import { measureGridFs } from './apis/gridfs.mjs';
import { measureMongo, measureReplicaSet } from './apis/mongo.mjs';
import { measureDocuments } from './apis/mongo-documents.mjs';
import { measureTransactions } from './apis/mongo-transactions.mjs';
import { measureTable } from './apis/table.mjs';
import { measureYcsb } from './apis/ycsb.mjs';
import { measureEmbeddings } from './embeddings/embeddings.mjs';
import { measureLarge } from './large/large.mjs';
import { measureMongoBesideWrites, measureNoSqlBesideWrites } from './parts/beside-writes.mjs';
import { measureBookkeeping } from './parts/bookkeeping.mjs';
import { measureCluster } from './parts/cluster.mjs';
import { measureClusterLatency } from './parts/cluster-latency.mjs';
import { measureContainers } from './parts/containers.mjs';
import { measureCreates } from './parts/creates.mjs';
import { measureDecided } from './parts/decided.mjs';
import { measureDisk } from './parts/disk.mjs';
import { measureDiskUse } from './parts/disk-use.mjs';
import { measureFilter } from './parts/filter.mjs';
import { measureFirstRequests } from './parts/first-requests.mjs';
import { measureHalfLoad } from './parts/half-load.mjs';
import { measureHomes } from './parts/homes.mjs';
import { measureImport } from './parts/import.mjs';
import { measureIndexes } from './parts/indexes.mjs';
import { measureLargeItems } from './parts/large-items.mjs';
import { measureMembers } from './parts/members.mjs';
import { measureMemory } from './parts/memory.mjs';
import { measureMerging } from './parts/merging.mjs';
import { measureMillion } from './parts/million.mjs';
import { measurePlans } from './parts/plans.mjs';
import { measureBare, measureOrrery, measurePeer } from './parts/points.mjs';
import { measurePostgresOrders } from './parts/postgres-orders.mjs';
import { measurePostgresQueries } from './parts/postgres-queries.mjs';
import { measurePeerQueriesOnce, measureQueries } from './parts/queries.mjs';
import { measureScale } from './parts/scale.mjs';
import { measureSoak } from './parts/soak.mjs';
import { measureStart } from './parts/start-time.mjs';
import { measureSteadyLoad } from './parts/steady-load.mjs';
import { measureStorage } from './parts/storage.mjs';
import { measureTopRate } from './parts/top-rate.mjs';
import { measureTurns } from './parts/turns.mjs';
import {
  measureBareVectorQueries,
  measurePostgresVectorQueries,
  measureVectorQueries,
} from './parts/vector-queries.mjs';
import { measureVectors } from './parts/vectors.mjs';
import { measureVisibility } from './parts/visibility.mjs';
import { measureWorkers } from './parts/workers.mjs';
import { measureMixedTurns } from './turns/turns.mjs';

/**
 * The flags that were given, and:
 * @typedef {object} Settings
 * @property {number} seconds The length of a measurement of reads.
 * @property {number} longSeconds The length of a measurement of writes or of latency.
 * @property {(size: number, unit?: number) => number} sized A size under `--scale`, in whole units.
 * @property {(row: string) => boolean} wants Whether `--rows` admits a row.
 * @property {(figures: object) => Promise<void>} save Keeps the figures so far, in case the run is interrupted.
 */

/** @param {(settings: Settings) => unknown} measure Returns its figures, or prints them. @param {string[]} flags */
const part = (measure, ...flags) => ({ measure, flags });
const timed = (measure, ...flags) => part(measure, 'seconds', ...flags);
const tail = (measure) => part(measure, 'long-seconds', 'rows', 'baseline');
const compared = (measure, ...flags) => timed(measure, 'long-seconds', 'rows', 'baseline', 'scale', ...flags);
const onPostgres = (measure, ...flags) => compared(measure, 'postgres', ...flags);
const topRate = (regions) =>
  part((run) => measureTopRate(regions, run), 'rows', 'baseline', 'scale', 'postgres');

/** The parts behind results.md. */
export const RATIOS = {
  topRate1: topRate(1),
  topRate3: topRate(3),
  postgresQueries50000: onPostgres(
    (run) => measurePostgresQueries(run.items ?? run.sized(50_000), run, { withBare: true }),
    'items',
  ),
  postgresQueries500000: onPostgres((run) => measurePostgresQueries(run.sized(500_000), run)),
  threeRegions: onPostgres((run) => measurePostgresQueries(run.sized(50_000), run, { regions: 3 })),
  orders5000: onPostgres((run) => measurePostgresOrders(run.sized(5_000), run)),
  orders50000: onPostgres((run) => measurePostgresOrders(run.sized(50_000), run)),
  ordersBeyondCache: onPostgres((run) => measurePostgresOrders(run.sized(50_000), run, 8)),
  postgresVectorQueries: onPostgres(
    (run) => measurePostgresVectorQueries(run.items ?? run.sized(50_000), run),
    'items',
  ),
  mongo20000: compared((run) => measureMongo(run.sized(20_000), run)),
  mongo200000: compared((run) => measureMongo(run.sized(200_000), run)),
  mongoDocuments: timed(measureDocuments, 'rows', 'baseline', 'scale'),
  ordersBesideWrites: onPostgres((run) => measureNoSqlBesideWrites(run.sized(20_000), run)),
  mongoBesideWrites: compared((run) => measureMongoBesideWrites(run.sized(20_000), run)),
  replicaSet: compared((run) => measureReplicaSet(run.sized(20_000), run)),
  gridfs: compared((run) => measureGridFs(run.sized(20, 1), run)),
  table: compared(measureTable),
  cassandra: compared((run) => measureCassandra(run.sized(100_000), run)),
  gremlin: compared((run) => measureGremlin(run.sized(20_000), run)),
  ycsbMongo: compared((run) => measureYcsb('MongoDB', run.sized(20_000), run)),
  ycsbCassandra: compared((run) => measureYcsb('Cassandra', run.sized(20_000), run)),
  half1: tail((run) => measureHalfLoad(1, run)),
  half3: tail((run) => measureHalfLoad(3, run)),
  clusterLatency: tail(measureClusterLatency),
};

/** These run only when `--parts` names them, and print their own tables. */
export const TRIALS = {
  scale: part(measureScale, 'folder', 'gb', 'containers', 'upserts', 'minutes', 'checkout'),
  large: part(measureLarge, 'folder', 'gb', 'until'),
  cluster: part(measureCluster, 'scale', 'baseline'),
  soak: part(measureSoak, 'minutes'),
  steadyLoad: part(measureSteadyLoad, 'minutes', 'checkout'),
  mixedTurns: part(measureMixedTurns, 'minutes', 'checkout'),
  diskUse: part(measureDiskUse, 'scale', 'checkout'),
  storage: part(measureStorage, 'scale', 'checkout'),
  decided: part(measureDecided, 'scale'),
  homes: timed(measureHomes, 'scale'),
  largeItems: part(measureLargeItems, 'scale', 'rows', 'baseline'),
  memory: part(measureMemory, 'minutes', 'scale'),
  merging: part(measureMerging, 'scale', 'baseline'),
  transactions: part(measureTransactions, 'scale'),
  workers: part(measureWorkers, 'long-seconds', 'rows', 'baseline'),
  firstRequests: part(measureFirstRequests, 'rows', 'baseline'),
  import: part(measureImport, 'scale'),
  embeddings: part(measureEmbeddings, 'vectors', 'items', 'join', 'short', 'folder', 'phases', 'postgres'),
};

export const PARTS = {
  bare: timed(measureBare),
  disk: timed(measureDisk),
  orrery1: timed((run) => measureOrrery(1, run)),
  orrery3: timed((run) => measureOrrery(3, run)),
  creates: timed(measureCreates),
  peer: timed(measurePeer),
  filter1000: timed((run) => measureFilter('orrery', 1000, run)),
  filter50000: timed((run) => measureFilter('orrery', 50_000, run)),
  peerFilter1000: timed((run) => measureFilter('peer', 1000, run)),
  peerFilter50000: timed((run) => measureFilter('peer', 50_000, run)),
  bookkeeping: timed(measureBookkeeping),
  visibility: part(measureVisibility),
  containers: part((run) => measureContainers(run.quick ? { containers: 200, ...run } : run), 'containers'),
  start: part(measureStart),
  indexes10000: timed((run) => measureIndexes(10_000, run)),
  indexesMillion: timed((run) => measureIndexes(1_000_000, run)),
  queries2000: timed((run) => measureQueries('orrery', 2_000, run)),
  peerQueries2000: timed((run) => measureQueries('peer', 2_000, run)),
  postgresQueries2000: onPostgres((run) => measurePostgresQueries(run.sized(2_000), run)),
  queries50000: timed((run) => measureQueries('orrery', run.items ?? 50_000, run), 'items'),
  peerQueries50000: timed((run) => measureQueries('peer', run.items ?? 50_000, run), 'items'),
  vectorQueries: timed(({ seconds, items }) => measureVectorQueries({ seconds, vectors: items }), 'items'),
  bareVectorQueries: timed(
    ({ seconds, items }) => measureBareVectorQueries({ seconds, vectors: items }),
    'items',
  ),
  queriesMillion: timed((run) => measureQueries('orrery', 1_000_000, run)),
  peerQueriesMillion: part(() => measurePeerQueriesOnce(1_000_000)),
  postgresQueriesMillion: onPostgres((run) => measurePostgresQueries(run.sized(1_000_000), run)),
  plans: part(() => measurePlans()),
  members: part(() => measureMembers()),
  vectors: part(() => measureVectors()),
  turns: part(() => measureTurns()),
  million: timed(({ seconds }) => measureMillion({ seconds })),
  ...RATIOS,
  ...TRIALS,
};
