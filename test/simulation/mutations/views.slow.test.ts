import { afterEach, describe, test } from 'vitest';
import type { ScanRange, Store } from '../../../src/store/index.ts';
import { wrapped } from '../../kit/wrapped.ts';
import type { Swarm } from '../workloads/swarm.ts';
import { expectFound, expectSoundWithout, plant, uproot } from './planted-faults.ts';

/* Faults in what the store tells of items that few ask for: to be forgotten, to be decided, or expired. */

afterEach(uproot);

const withProcedure = (swarm: Swarm): Swarm => ({
  ...swarm,
  ...{ account: 'multi', uniqueValues: 0, conflicts: 'procedure' },
});

const timed = (swarm: Swarm): Swarm => ({
  ...swarm,
  ...{ account: 'multi', conflicts: 'lastWriter', uniqueValues: 0, defaultTtl: 3, skewMsMax: 50 },
  // The world may have been drawn for Strong, with clients that rely on their session tokens.
  level: 'Session',
  withCount: 0,
  skewMs: swarm.skewMs.map(() => 50),
});

/** A store that gives nothing of this kind to who goes through it. */
function without(kind: string): { wrapStore(store: Store): Store } {
  const isMeant = ({ from }: ScanRange) => from[4] === kind.charCodeAt(0);
  const snapshotOf = (store: Store) => {
    const snapshot = store.snapshot();
    const scan = (range: ScanRange) => snapshot.scan(isMeant(range) ? { ...range, to: range.from } : range);
    return wrapped(snapshot, { scan });
  };
  return { wrapStore: (store) => wrapped(store, { snapshot: () => snapshotOf(store) }) };
}

describe('of what is left over', () => {
  test('the store does not say which items it is about', async () => {
    await expectFound('I20 siblings and marks go away', without('u'), withProcedure);
  });
});

describe('of what has expired', () => {
  test('the store does not say whose time is over', async () => {
    await expectFound('a read shows what the region had', without('e'), timed);
  });

  test('what comes to the store after its time is not noticed', async () => {
    plant('partition/ttl/due-items.ts', async (original) => {
      const { DueItems, ...others } = await original<{ DueItems: { prototype: object } }>();
      Object.assign(DueItems.prototype, { flushed: () => undefined });
      return { ...others, DueItems };
    });
    await expectFound('I20 siblings and marks go away', {}, timed);
  });
});

test('nothing planted, nothing found', () => expectSoundWithout());
