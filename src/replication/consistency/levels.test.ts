import { expect, test } from 'vitest';
import { type Origin, VersionVector } from '../../causality/index.ts';
import type { PartitionTable, ReplicatedPartition } from '../../partition/index.ts';
import type { LevelDemand } from './level-context.ts';
import { Levels } from './levels.ts';

const PARTITION = 7;
const BOUND = { operationsMax: 100, lagMsMax: 300_000 };

/** Write region 1, with the state that its `Levels` reads. */
class Writer {
  nowMs = 0;
  readonly vector = new VersionVector();
  /** Region 3's version vector at the last garbage collection. */
  restedOn: VersionVector | undefined;
  /** The stored count of writes that region 3 had. */
  heardBefore = 0;
  demand = DEMAND;
  readonly levels: Levels;

  constructor(before = 0) {
    this.vector.advance(1, before);
    this.levels = new Levels({
      runtime: { monotonicMs: () => this.nowMs, nowMs: () => this.nowMs },
      self: 1,
      table: this.#table(),
      demand: () => this.demand,
      revision: () => 0,
      heardBefore: (_, origin) => (origin === 3 ? this.heardBefore : 0),
      changeQuorum: () => Promise.reject(new RangeError('no set is kept')),
    });
    this.levels.opened(PARTITION);
  }

  #table(): PartitionTable {
    const knownOf = (origin: Origin) => (origin === 3 ? this.restedOn : undefined);
    const log = { writesAfter: () => [] };
    const partition = { number: PARTITION, vector: this.vector, tail: () => this.#written, knownOf, ...log };
    const none = () => () => undefined;
    return {
      get: (number) => (number === PARTITION ? (partition as unknown as ReplicatedPartition) : undefined),
      numbers: () => [PARTITION],
      onOpened: none,
      onDurable: none,
      onDropped: none,
    };
  }

  get #written(): number {
    return this.vector.get(1);
  }

  write(count: number): void {
    this.vector.advance(1, this.#written + count);
    this.levels.durable([PARTITION]);
  }

  /** `origin` reports `n` writes. Returns the ages and counts of the writes that it lacked until now. */
  hear(origin: Origin, n = this.#written): [ms: number, count: number][] {
    const ages: [number, number][] = [];
    const vector = new VersionVector([[1, n]]);
    this.levels.reported(PARTITION, origin, vector, (...age) => ages.push(age));
    return ages;
  }

  backlog() {
    return this.levels.staleness.backlog(PARTITION, this.#written);
  }
}

const DEMAND: LevelDemand = {
  kind: 'bounded',
  ...BOUND,
  members: [1, 2, 3],
  everybody: [1, 2, 3],
  offline: [],
  retired: [],
  writers: [1],
  quorum: { epoch: 1, origins: [1, 2, 3] },
};

test('the writes that a down region had reported still count after a membership change', () => {
  const writer = new Writer();
  writer.write(1_000);
  writer.hear(2);
  writer.hear(3);
  writer.nowMs = BOUND.lagMsMax * 2;
  writer.write(10);
  writer.hear(2);
  writer.levels.retain(new Set());
  expect(writer.backlog()).toBeUndefined();
  expect(writer.hear(2), 'nothing that it lacked before').toEqual([]);
  writer.write(BOUND.operationsMax - 10);
  writer.hear(2);
  expect(writer.backlog()).toMatchObject({ origin: 3, operations: BOUND.operationsMax });
});

test('after a restart, a peer is assumed to have all writes up to the collection horizon', () => {
  const writer = new Writer(1_000);
  writer.hear(2);
  expect(writer.backlog()).toMatchObject({ origin: 3, operations: 1_000 });
  writer.restedOn = new VersionVector([[1, 990]]);
  expect(writer.backlog(), 'nobody knows how old the ten are that it lacks').toMatchObject({
    operations: 10,
  });
  expect(writer.levels.leases.grant(3)).toBe(0);
  writer.restedOn = new VersionVector([[1, 1_000]]);
  expect(writer.backlog()).toBeUndefined();
});

test('a former write region keeps its share of K until its leases have run out', () => {
  const writer = new Writer();
  for (const sharers of [
    [1, 2, 3],
    [1, 3],
  ]) {
    writer.demand = { ...DEMAND, writers: sharers, sharers };
    writer.levels.configure();
  }
  writer.nowMs = BOUND.lagMsMax - 1;
  writer.write(BOUND.operationsMax / 2);
  writer.hear(2);
  expect(writer.backlog()).toMatchObject({ origin: 3 });
  writer.nowMs += 1;
  expect(writer.backlog()).toBeUndefined();
});

test("a peer's stored position counts until the peer reports, but never earns it a lease", () => {
  const writer = new Writer(1_000);
  writer.hear(2);
  writer.heardBefore = 1_000;
  expect(writer.backlog()).toBeUndefined();
  expect(writer.levels.leases.grant(3)).toBe(0);
  // Region 3 came back with an older disk, which the writer could not know.
  writer.hear(3, 400);
  expect(writer.backlog()).toMatchObject({ origin: 3, operations: 600 });
});

test('a region that lags by more than K writes gets no lease, however recent they are', () => {
  const writer = new Writer();
  writer.write(BOUND.operationsMax + 2);
  writer.hear(3, 1);
  expect(writer.levels.leases.grant(3)).toBe(0);
  writer.hear(3, 2);
  expect(writer.levels.leases.grant(3)).toBeGreaterThan(0);
});

test.each([
  { what: 'its holder did not count', change: { members: [2, 3] } },
  { what: 'another region shared K', change: { sharers: [2, 3] } },
  { what: 'K was lower', change: { operationsMax: 10 } },
])('a lease does not survive a period in which $what', ({ change }) => {
  const region = new Writer();
  const configure = (fields: Partial<LevelDemand> = {}) => {
    region.demand = { ...DEMAND, writers: [2], ...fields };
    region.levels.configure();
  };
  configure();
  region.levels.leases.take(2, { askedAtMs: 0, leaseMs: 1_000, revision: 0 });
  expect(region.levels.holdsLease()).toBe(true);
  configure(change);
  configure();
  expect(region.levels.holdsLease()).toBe(false);
});

test('every write that an unreachable region lacks is counted with its age', () => {
  const writer = new Writer();
  const [soon, late] = [{ count: 0 }, { count: 0 }];
  const count = ([ms, times]: [number, number]) => {
    (ms > 5_000 ? late : soon).count += times;
  };
  const second = () => {
    writer.nowMs += 1_000;
    writer.write(100);
    writer.hear(2);
  };
  for (let seconds = 0; seconds < 600; seconds++) {
    second();
    for (const age of writer.hear(3)) count(age);
  }
  expect([soon.count, late.count]).toEqual([60_000, 0]);
  for (let seconds = 0; seconds < 600; seconds++) second();
  const missing: [number, number][] = [];
  writer.levels.lacking(2, () => expect.unreachable('region 2 lacks nothing'));
  writer.levels.lacking(3, (...age) => missing.push(age));
  expect(writer.hear(3)).toEqual(missing);
  for (const age of missing) count(age);
  expect(soon.count + late.count).toBe(120_000);
  // The writes of the last five seconds are not counted as late.
  expect(late.count / 60_000).toBeGreaterThan(0.98);
  expect(late.count / 60_000).toBeLessThan(1);
});
