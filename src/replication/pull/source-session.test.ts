import { describe, expect, test } from 'vitest';
import { type Origin, VersionVector } from '../../causality/index.ts';
import {
  encodeEntry,
  type PartitionTable,
  peekEntry,
  type ReplicatedPartition,
} from '../../partition/index.ts';
import { ProtocolError } from '../transport/frame-sequence.ts';
import {
  countEntries,
  decodeEntries,
  decodeMessage,
  encodeMessage,
  type Message,
  PROTOCOL_VERSION,
} from '../transport/wire.ts';
import { SourceSession } from './source-session.ts';

// Vectors keep their counters private, so the default comparison would find any two equal.
expect.addEqualityTesters([
  (a, b) => (a instanceof VersionVector && b instanceof VersionVector ? a.equals(b) : undefined),
]);

const NOTHING = new VersionVector();

/** Partitions of region B (origin 2) with the given dots in their logs. */
class Logs implements PartitionTable {
  readonly logs = new Map<number, Uint8Array[]>();

  append(number: number, origin: Origin, n: number, bytes = 50): void {
    const operation = {
      dot: { origin, n },
      context: new VersionVector(),
      time: 0,
      incarnation: 1,
      priority: undefined,
    };
    const entry = encodeEntry({
      changes: [{ itemKey: 'k', operation: { kind: 'put', ...operation, body: Buffer.alloc(bytes) } }],
    });
    this.logs.set(number, [...(this.logs.get(number) ?? []), entry]);
  }

  get(number: number): ReplicatedPartition | undefined {
    const log = this.logs.get(number);
    if (log === undefined) return undefined;
    const dots = log.map((bytes) => peekEntry(bytes).dot);
    return {
      number,
      vector: new VersionVector(dots.map(({ origin, n }) => [origin, n])),
      tail: () => log.length,
      knownOf: () => undefined,
      coveredLsn: (vector) => {
        const first = dots.findIndex((dot) => !vector.covers(dot));
        return first < 0 ? log.length : first;
      },
      read: () => Promise.reject(new TypeError('the session does not read by itself')),
      receive: () => Promise.reject(new TypeError('a source receives nothing')),
    };
  }

  numbers = (): Iterable<number> => this.logs.keys();
  onOpened = () => () => undefined;
  onDurable = () => () => undefined;
  onDropped = () => () => undefined;
}

interface Memory {
  /** What the source knows the puller to have had. */
  readonly knownOf?: VersionVector;
}

function open(wants: readonly Origin[] = [2], { knownOf = new VersionVector() }: Memory = {}) {
  const table = new Logs();
  const session = new SourceSession({
    account: 'a',
    epoch: () => 1,
    self: { region: 'B', origin: 2 },
    table,
    answer: () => ({ wallMs: 1, clocks: [], leaseMs: 0, revision: 0 }),
    committedOf: () => undefined,
    onTold: () => undefined,
    knownOf: () => knownOf,
    onKnown: (partition, _, known) => table.get(partition)?.vector.coversAll(known) === true,
    isMember: (region, origin) => region === 'A' && origin === 1,
    rowOf: (_, origin) => (origin === 3 ? new VersionVector([[3, 9]]) : undefined),
  });
  let control = 0;
  const hear = (message: Message) => session.handle(encodeMessage(++control, message), 0);
  const hello: Message = {
    kind: 'hello',
    version: PROTOCOL_VERSION,
    account: 'a',
    epoch: 1,
    region: 'A',
    origin: 1,
    wants,
  };
  const subscribe = (...partitions: number[]) =>
    hear({
      kind: 'subscribe',
      rows: partitions.map((partition) => ({ partition, vector: NOTHING, known: NOTHING })),
    });
  /** Performs all reads and gives the dots that were sent, as `partition/origin.n`. */
  const pump = (): string[] => {
    for (let read = session.nextRead(); read !== undefined; read = session.nextRead()) {
      const log = table.logs.get(read.partition.number) ?? [];
      session.completeRead(read, log.slice(read.fromLsn - 1, read.fromLsn + 3), 0);
    }
    session.outbox.flush(0);
    return session.outbox.takeFrames().flatMap((frame) => (countEntries(frame) > 0 ? dotsOf(frame) : []));
  };
  return { table, session, hear, hello, subscribe, pump };
}

function dotsOf(frame: Uint8Array): string[] {
  return decodeEntries(frame).flatMap(({ partition, entries }) =>
    entries.map((bytes) => {
      const { dot } = peekEntry(bytes);
      return `${partition}/${dot.origin}.${dot.n}`;
    }),
  );
}

test('a small window does not slow the source down over entries that the puller does not want', () => {
  const { table, session, hear, hello, subscribe } = open();
  for (let n = 1; n <= 500; n++) table.append(1, 3, n, 12_000);
  table.append(1, 2, 1);
  hear(hello);
  subscribe(1);
  let reads = 0;
  for (let read = session.nextRead(); read !== undefined; read = session.nextRead(), reads++) {
    const from = read.fromLsn - 1;
    session.completeRead(read, table.logs.get(1).slice(from, from + Math.ceil(read.bytesMax / 12_000)), 0);
  }
  session.outbox.flush(0);
  expect(session.outbox.entriesSent).toBe(1);
  expect(reads).toBeLessThan(15);
});

test('a source that is asked to relay rereads only what the puller has not reported', () => {
  const { table, session, hear, hello, subscribe, pump } = open();
  const get = table.get.bind(table);
  table.get = (number) => ({ ...get(number), coveredLsn: () => 0 });
  table.append(1, 3, 1);
  hear(hello);
  subscribe(1);
  for (let n = 2; n <= 50; n++) {
    table.append(1, 3, n);
    const vector = new VersionVector([[3, Math.min(n - 1, 40)]]);
    hear({ kind: 'report', releasedBytes: 0, rows: [{ partition: 1, vector }] });
  }
  expect(pump()).toEqual([]);
  hear({ kind: 'want', origins: [2, 3] });
  expect(session.nextRead().fromLsn).toBe(41);
  expect(pump()).toEqual(Array.from({ length: 10 }, (_, at) => `1/3.${41 + at}`));
});

describe('handshake', () => {
  test('a member is welcomed', () => {
    const { session, hear, hello } = open();
    hear(hello);
    expect(session.peer).toEqual({ region: 'A', origin: 1 });
    expect(session.outbox.takeFrames().map(decodeMessage)).toEqual([
      { kind: 'welcome', region: 'B', origin: 2 },
    ]);
  });

  test.each([{ account: 'other' }, { epoch: 2 }, { region: 'X' }, { origin: 7 }])(
    '%o is refused with a reason',
    (stranger) => {
      const { session, hear, hello } = open();
      expect(() => hear({ ...hello, ...stranger } as Message)).toThrow(ProtocolError);
      expect(session.outbox.takeFrames().map(decodeMessage)).toMatchObject([{ kind: 'refuse' }]);
    },
  );

  test('the source refuses messages before hello, and messages that only a source may send', () => {
    expect(() => open().subscribe(1)).toThrow(/begins with hello/);
    const { hear, hello } = open();
    hear(hello);
    expect(() => hear({ kind: 'welcome', region: 'A', origin: 1 })).toThrow(ProtocolError);
  });
});

describe('outdated disks', () => {
  const had = new VersionVector([[2, 2]]);

  test('a puller that lacks writes it is known to have had is told so, and gets no entries', () => {
    const { table, session, hear, hello, subscribe, pump } = open([2], { knownOf: had });
    table.append(1, 2, 1);
    hear(hello);
    session.outbox.takeFrames();
    expect(() => subscribe(1)).toThrow(ProtocolError);
    const known: Message = { kind: 'known', rows: [{ partition: 1, vector: had }] };
    expect(session.outbox.takeFrames().map(decodeMessage)).toEqual([known]);
    expect(pump()).toEqual([]);
  });

  test('a puller that has all that it is known to have had is served', () => {
    const { table, hear, hello, pump } = open([2], { knownOf: had });
    for (const n of [1, 2, 3]) table.append(1, 2, n);
    hear(hello);
    hear({ kind: 'subscribe', rows: [{ partition: 1, vector: had, known: had }] });
    expect(pump()).toEqual(['1/2.3']);
  });

  test('a source that lacks writes it is known to have had sends no entries', () => {
    const { table, session, hear, hello, pump } = open();
    table.append(1, 2, 1);
    hear(hello);
    const rows = [{ partition: 1, vector: NOTHING, known: had }];
    expect(() => hear({ kind: 'subscribe', rows })).toThrow(ProtocolError);
    expect(pump()).toEqual([]);
    session.markDropped(1);
  });

  test('an outdated source also sends nothing for a partition that opens later', () => {
    const { table, session, hear, hello, pump } = open();
    hear(hello);
    hear({ kind: 'subscribe', rows: [{ partition: 1, vector: NOTHING, known: had }] });
    table.append(1, 2, 1);
    expect(() => session.markOpened(1)).toThrow(ProtocolError);
    expect(pump()).toEqual([]);
  });
});

describe('entries', () => {
  test('are sent in log order, except those that the puller has or does not want', () => {
    const { table, hear, hello, pump } = open([2]);
    for (let n = 1; n <= 5; n++) {
      table.append(1, 2, n);
      table.append(1, 3, n);
    }
    hear(hello);
    hear({
      kind: 'subscribe',
      rows: [{ partition: 1, vector: new VersionVector([[2, 2]]), known: NOTHING }],
    });
    expect(pump()).toEqual(['1/2.3', '1/2.4', '1/2.5']);
    expect(pump()).toEqual([]);
  });

  test('partitions take turns', () => {
    const { table, hear, hello, subscribe, pump } = open();
    for (let n = 1; n <= 8; n++) for (const number of [1, 2, 3]) table.append(number, 2, n);
    hear(hello);
    subscribe(1, 2, 3);
    const turns = pump().map((name) => name[0]);
    // Reads here give four entries at a time.
    expect(turns.join('')).toBe('111122223333111122223333');
  });

  test('new entries are sent once durable, for the partitions that are open then', () => {
    const { table, session, hear, hello, subscribe, pump } = open();
    hear(hello);
    subscribe(1);
    expect(pump()).toEqual([]);
    table.append(1, 2, 1);
    session.markOpened(1);
    expect(pump()).toEqual(['1/2.1']);
    table.append(1, 2, 2);
    session.markDurable(1);
    expect(pump()).toEqual(['1/2.2']);
    session.markDropped(1);
    table.append(1, 2, 3);
    session.markDurable(1);
    expect(pump()).toEqual([]);
  });

  test('an origin that is wanted later is sent from its beginning, and nothing twice', () => {
    const { table, hear, hello, subscribe, pump } = open([2]);
    for (let n = 1; n <= 3; n++) {
      table.append(1, 3, n);
      table.append(1, 2, n);
    }
    hear(hello);
    subscribe(1);
    expect(pump()).toEqual(['1/2.1', '1/2.2', '1/2.3']);
    hear({ kind: 'want', origins: [2, 3] });
    expect(pump()).toEqual(['1/3.1', '1/3.2', '1/3.3']);
    hear({ kind: 'want', origins: [2] });
    table.append(1, 3, 4);
    expect(pump()).toEqual([]);
  });

  test('entries that the puller reports having from another source are not sent', () => {
    const { table, hear, hello, subscribe, session, pump } = open([2, 3]);
    hear(hello);
    table.append(1, 2, 1);
    subscribe(1);
    pump();
    const vector = new VersionVector([[3, 1]]);
    expect(hear({ kind: 'report', releasedBytes: 0, rows: [{ partition: 1, vector }] })).toEqual([
      { partition: 1, vector },
    ]);
    for (const n of [1, 2]) table.append(1, 3, n);
    session.markDurable(1);
    expect(pump()).toEqual(['1/3.2']);
  });

  test('stop when the window is full and go on when it is released', () => {
    const { table, hear, hello, subscribe, session, pump } = open();
    for (let n = 1; n <= 100; n++) table.append(1, 2, n, 1_000);
    hear(hello);
    subscribe(1);
    const first = pump().length;
    expect(first).toBeGreaterThan(10);
    expect(first).toBeLessThan(20);
    expect(session.isIdle).toBe(false);
    hear({ kind: 'report', releasedBytes: session.outbox.window.unreleasedBytes, rows: [] });
    const second = pump().length;
    expect(second).toBeGreaterThan(first);
    for (let total = session.outbox.entriesSent; total < 100; total = session.outbox.entriesSent) {
      hear({ kind: 'report', releasedBytes: releasedBy(table, total), rows: [] });
      pump();
    }
    hear({ kind: 'report', releasedBytes: releasedBy(table, 100), rows: [] });
    expect(session.isIdle).toBe(true);
  });

  test('a read that completes after the wanted origins changed is ignored', () => {
    const { table, hear, hello, subscribe, session, pump } = open([2]);
    table.append(1, 3, 1);
    table.append(1, 2, 1);
    hear(hello);
    subscribe(1);
    pump();
    table.append(1, 2, 2);
    session.markDurable(1);
    const read = session.nextRead();
    hear({ kind: 'want', origins: [2, 3] });
    if (read !== undefined) session.completeRead(read, table.logs.get(1)?.slice(2) ?? [], 0);
    expect(pump()).toEqual(['1/3.1', '1/2.2']);
  });
});

function releasedBy(table: Logs, count: number): number {
  return (table.logs.get(1) ?? []).slice(0, count).reduce((sum, bytes) => sum + bytes.length, 0);
}

test('the vectors of wanted origins are sent once after each change', () => {
  const { table, session, hear, hello, subscribe } = open([2, 3, 4]);
  table.append(1, 2, 1);
  hear(hello);
  subscribe(1);
  const told = (): unknown[] => {
    session.outbox.takeFrames();
    for (let tick = 0; tick < 4; tick++) session.tick(0);
    hear({ kind: 'ask', askedAtMs: 0, roundTripMs: -1, helpHops: 3 });
    return session.outbox
      .takeFrames()
      .map(decodeMessage)
      .flatMap((message) => (message.kind === 'rows' ? message.rows : []));
  };
  const rows = [
    { partition: 1, origin: 2, vector: new VersionVector([[2, 1]]), ageMs: 0 },
    { partition: 1, origin: 3, vector: new VersionVector([[3, 9]]), ageMs: 0 },
  ];
  expect(told()).toEqual(rows);
  expect(told()).toEqual([]);
  const step = (n: number, atMs: number) => ({ vector: new VersionVector([[3, n]]), atMs });
  for (const one of [step(6, -700), step(7, -695), step(8, -300)]) session.noteRow(1, 3, one);
  const aged = (n: number, ageMs: number) => ({ ...rows[1], vector: step(n, 0).vector, ageMs });
  expect(told()).toEqual([rows[0], aged(7, 695), aged(8, 300), rows[1]]);
  session.noteRow(1, 5, step(9, 0));
  expect(told()).toEqual([]);
});

test('a silent puller times out, before or after its hello', () => {
  for (const isMet of [true, false]) {
    const { session, hear, hello } = open();
    if (isMet) hear(hello);
    for (let tick = 0; tick < (isMet ? 8 : 40); tick++) session.tick(0);
    expect(() => session.tick(0)).toThrow(/timed out/);
  }
});

test('entries of an unwanted origin are not read until the puller wants that origin', () => {
  const { table, session, hear, hello, subscribe, pump } = open([2]);
  table.append(1, 2, 1);
  hear(hello);
  subscribe(1);
  expect(pump()).toEqual(['1/2.1']);
  table.append(1, 3, 1);
  session.markDurable(1);
  expect(session.nextRead()).toBeUndefined();
  table.append(1, 2, 2);
  session.markDurable(1);
  expect(pump()).toEqual(['1/2.2']);
  hear({ kind: 'want', origins: [2, 3] });
  expect(pump()).toEqual(['1/3.1']);
});
