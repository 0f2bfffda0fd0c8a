import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import '../../../test/kit/properties.ts';
import { type Dot, type Origin, VersionVector } from '../../causality/index.ts';
import { encodeEntry } from '../codec/entry.ts';
import { DurableLog } from '../state/durable-log.ts';
import { lsnOf } from './write-search.ts';

/** A region's log, and how often it was read. */
class CountedLog {
  readonly dots: Dot[] = [];
  readonly #entries: Uint8Array[] = [];
  readonly durable = new DurableLog({ lsn: 0, vector: new VersionVector() });
  readonly vector = this.durable.vector;
  reads = 0;

  append(dot: Dot, context: VersionVector): void {
    const operation = { kind: 'delete' as const, dot, context: context.clone(), time: 1, incarnations: [1] };
    this.dots.push(dot);
    this.#entries.push(encodeEntry({ changes: [{ itemKey: 'x', operation }] }));
    this.durable.begin(this.#entries.length, dot);
    this.durable.reach(this.#entries.length);
  }

  async read(fromLsn: number): Promise<Uint8Array[]> {
    this.reads += 1;
    return this.#entries.slice(fromLsn - 1, fromLsn + 3);
  }
}

/** Each step is a write by one region, which may first receive all writes of another. */
const steps = fc.array(
  fc.record({ writer: fc.integer({ min: 1, max: 3 }), hears: fc.option(fc.integer({ min: 1, max: 3 })) }),
  { maxLength: 120 },
);

test('the search finds the LSN of every write, for any causal history', async () => {
  await fc.assert(
    fc.property(steps, async (all) => {
      const log = new CountedLog();
      const heard = new Map<Origin, VersionVector>();
      const of = (origin: Origin) => heard.get(origin) ?? new VersionVector();
      for (const { writer, hears } of all) {
        const vector = of(writer);
        if (hears !== null) vector.join(of(hears));
        const dot = { origin: writer, n: vector.get(writer) + 1 };
        log.append(dot, vector);
        vector.advance(dot.origin, dot.n);
        heard.set(writer, vector);
      }
      for (const [place, dot] of log.dots.entries()) expect(await lsnOf(log, dot)).toBe(place + 1);
      for (const origin of [1, 2, 3])
        expect(await lsnOf(log, { origin, n: of(origin).get(origin) + 1 })).toBeUndefined();
    }),
  );
});

/** Appends `count` writes of an origin that has seen all earlier writes. */
function writeOn(log: CountedLog, origin: Origin, count: number): void {
  for (let left = count; left > 0; left--) log.append({ origin, n: log.vector.get(origin) + 1 }, log.vector);
}

test('with one write region, the search reads no log entry', async () => {
  const log = new CountedLog();
  writeOn(log, 1, 1_000);
  expect(await lsnOf(log, { origin: 1, n: 567 })).toBe(567);
  expect(log.reads).toBe(0);
});

test('the search needs few reads in a long log, also for an origin that started late', async () => {
  const log = new CountedLog();
  writeOn(log, 1, 5_000);
  writeOn(log, 2, 3_000);
  writeOn(log, 3, 100);
  let most = 0;
  for (const [place, dot] of log.dots.entries()) {
    log.reads = 0;
    expect(await lsnOf(log, dot)).toBe(place + 1);
    most = Math.max(most, log.reads);
  }
  expect(most).toBeLessThan(10);
});
