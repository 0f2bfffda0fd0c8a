import { afterEach, describe, test } from 'vitest';
import type * as Causality from '../../../src/causality/index.ts';
import type { Log } from '../../../src/log/index.ts';
import type * as Merge from '../../../src/merge/index.ts';
import type { Claim, ItemOperation, ItemState } from '../../../src/merge/index.ts';
import type { Store } from '../../../src/store/index.ts';
import { runs } from '../../kit/properties.ts';
import { wrapped } from '../../kit/wrapped.ts';
import type { RegionUnderTest } from '../environment/region-under-test.ts';
import { writingWhenRefused } from '../faults/refused-writes.ts';
import { SCALES, type Swarm } from '../workloads/swarm.ts';
import {
  expectFound,
  expectNothingFound,
  expectSoundWithout,
  knownSeed,
  plant,
  uproot,
} from './planted-faults.ts';

/* Faults in what one item, one partition and the ways between regions are about; see planted-faults.ts. */

afterEach(uproot);

/** Older disks come back often. */
const aged = (swarm: Swarm): Swarm => ({
  ...swarm,
  faults: new Map([...swarm.faults, ['oldDisk', 3_000], ['crash', 8_000]]),
});

/** An older disk's region writes items that others have deleted, and whose tombstones they have collected. */
const agedAndDeleting = (swarm: Swarm): Swarm => ({
  ...swarm,
  account: 'multi',
  conflicts: 'lastWriter',
  uniqueValues: 0,
  defaultTtl: undefined,
  checkpointBytes: 0,
  ordeal: undefined,
  mix: { ...swarm.mix, delete: Math.max(...Object.values(swarm.mix)) / 2 },
  faults: new Map([['oldDisk', 2_000]]),
});

/** A region that is cut off writes items that others delete, while their tombstones grow old. */
const cutAndDeleting = (swarm: Swarm): Swarm => ({
  ...agedAndDeleting(swarm),
  memory: 'ample',
  faultMs: 4_000,
  faults: new Map([['isolate', 1_000]]),
});

/** How many later writes of its item a tombstone outlasts, where its age counts. */
const AGE_MAX = 2;

/** A register that was deleted holds no value to be told by. */
const strong = (swarm: Swarm): Swarm => ({
  ...swarm,
  account: 'strong',
  mix: { ...swarm.mix, delete: 0 },
});

function plantForgetfulness({ takesIn }: { readonly takesIn: boolean }): void {
  plant('replication/pull/reports.ts', async (original) => {
    const { Reports, ...others } = await original<{ Reports: new () => object }>();
    const { VersionVector } = await import('../../../src/causality/index.ts');
    return {
      ...others,
      Reports: class extends Reports {
        known() {
          return new VersionVector();
        }
      },
    };
  });
  plant('partition/stored/horizon.ts', async (original) => {
    const { CollectionHorizon, ...others } = await original<{ CollectionHorizon: { prototype: object } }>();
    // In place, since it loads itself.
    const planted = takesIn
      ? { knownOf: () => undefined, admit: () => undefined }
      : { knownOf: () => undefined };
    Object.assign(CollectionHorizon.prototype, planted);
    return { ...others, CollectionHorizon };
  });
}

function plantInMerge(change: (merge: typeof Merge) => Partial<typeof Merge>): void {
  plant('merge/index.ts', async (original) => {
    const merge = await original<typeof Merge>();
    return { ...merge, ...change(merge) };
  });
}

function plantInCausality(change: (causality: typeof Causality) => Partial<typeof Causality>): void {
  plant('causality/index.ts', async (original) => {
    const causality = await original<typeof Causality>();
    return { ...causality, ...change(causality) };
  });
}

describe('in merge', () => {
  test('the winner is decided on arrival', async () => {
    plantInMerge(({ recordOperation }) => ({
      recordOperation: (state: ItemState, operation: ItemOperation) => {
        const next = recordOperation(state, operation);
        return { siblings: next.siblings.slice(0, 1), tombstones: next.tombstones };
      },
    }));
    await expectFound('I18 only what everybody has is collected');
  });

  test('losers are dropped before they are stable', async () => {
    plantInMerge(({ collect }) => ({
      collect: (state, isStable) =>
        collect({ siblings: state.siblings.slice(0, 1), tombstones: state.tombstones }, isStable),
    }));
    await expectFound('I18 only what everybody has is collected');
  });

  test('a delete ends what its origin saw, and nothing else', async () => {
    plantInMerge(({ recordOperation }) => ({
      recordOperation: (state, operation) =>
        recordOperation(state, operation.kind === 'delete' ? { ...operation, incarnations: [] } : operation),
    }));
    await expectFound('I9 what was deleted is never visible again');
  });

  test('a put of a deleted incarnation is ignored altogether', async () => {
    plantInMerge(({ recordOperation }) => ({
      recordOperation: (state, operation) => {
        const isDead =
          operation.kind === 'put' &&
          state.tombstones.some((mark) => mark.incarnation === operation.incarnation);
        return isDead ? state : recordOperation(state, operation);
      },
    }));
    await expectFound('I13 conflicts are what lost and was not dealt with');
  });

  test('tombstones are dropped, stable or not', async () => {
    plantInMerge(({ collect }) => ({
      collect: (state, isStable) => collect({ siblings: state.siblings, tombstones: [] }, isStable),
    }));
    await expectFound('I18 only what everybody has is collected');
  });

  test('tombstones are dropped by their age', async () => {
    const ages = new WeakMap<object, number>();
    const isYoung = (mark: object) => {
      const age = (ages.get(mark) ?? 0) + 1;
      ages.set(mark, age);
      return age <= AGE_MAX;
    };
    // The garbage collector visits no item during a cut, so writes make a tombstone older.
    plantInMerge(({ recordOperation }) => ({
      recordOperation: (state, ...more) =>
        recordOperation({ ...state, tombstones: state.tombstones.filter(isYoung) }, ...more),
    }));
    await expectFound('I9 what was deleted is never visible again', {}, cutAndDeleting);
  });

  test('winners are found by whole seconds, then by arrival', async () => {
    plantInMerge(({ recordOperation }) => ({
      recordOperation: (state, operation) => {
        const { siblings, tombstones } = recordOperation(state, operation);
        const second = (time: number) => Math.floor(time / 4_096_000);
        return {
          siblings: [...siblings].sort((a, b) => second(b.time) - second(a.time) || a.dot.n - b.dot.n),
          tombstones,
        };
      },
    }));
    await expectFound('I7 visible is a function of the set of operations');
  });

  test('a restart forgets losers and marks', async () => {
    plantInMerge(({ decodeItemState }) => ({
      decodeItemState: (reader, visibleBody) => {
        const { siblings } = decodeItemState(reader, visibleBody);
        return { siblings: siblings.slice(0, 1), tombstones: [] };
      },
    }));
    await expectFound('I18 only what everybody has is collected');
  });
});

describe('in causality', () => {
  test('stable is what all members reported, whatever is still under way', async () => {
    plantInCausality(({ StabilityTracker, VersionVector }) => {
      const limitless = new VersionVector(Array.from({ length: 100 }, (_, place) => [place + 1, 1e9]));
      return {
        StabilityTracker: class extends StabilityTracker {
          override stable(applied: Causality.VersionVector) {
            return super.stable(limitless).meet(applied);
          }
        },
      };
    });
    await expectFound(/ViewsForgetfulError/);
  });

  test('the hybrid clock ignores what it receives', async () => {
    plantInCausality(({ HybridClock }) => ({
      HybridClock: class extends HybridClock {
        override observe(): boolean {
          return true;
        }
      },
    }));
    await expectFound('hybrid time follows causality');
  });

  test('session tokens are ignored', async () => {
    plantInCausality(() => ({ parseSessionTokens: () => undefined }));
    await expectFound('I11 session token promise');
  });
});

describe('in replication', () => {
  test('each region passes on its own entries only', async () => {
    type Session = new (options: { source: { origin: number } }, positions: unknown) => object;
    plant('replication/pull/pull-session.ts', async (original) => {
      const { PullSession, ...others } = await original<{ PullSession: Session }>();
      return {
        ...others,
        PullSession: class extends PullSession {
          constructor(options: ConstructorParameters<Session>[0], positions: unknown) {
            super(Object.assign({}, options, { wants: [options.source.origin] }), positions);
          }
          want(): void {}
        },
      };
    });
    await expectFound('I2 quiet regions have equal vectors');
  });
});

describe('in delivery and membership', () => {
  test('entries are delivered without what they saw', async () => {
    type Offer = (bytes: Uint8Array, head: { context: unknown }, owner: unknown, nowMs: number) => boolean;
    plant('replication/pull/causal-buffer.ts', async (original) => {
      const { CausalBuffer, ...others } = await original<{
        CausalBuffer: new (applied: unknown) => { offer: Offer };
      }>();
      const { VersionVector } = await import('../../../src/causality/index.ts');
      return {
        ...others,
        CausalBuffer: class extends CausalBuffer {
          override offer: Offer = (bytes, head, owner, nowMs) =>
            CausalBuffer.prototype.offer.call(
              this,
              bytes,
              { ...head, context: new VersionVector() },
              owner,
              nowMs,
            );
        },
      };
    });
    await expectFound(/AssertionError: I6/);
  });

  test('who reads is not kept waiting for what is not durable yet', async () => {
    plant('partition/partition.ts', async (original) => {
      const { Partition, ...others } = await original<{ Partition: new (options: unknown) => object }>();
      return {
        ...others,
        Partition: class extends Partition {
          settled(): undefined {}
        },
      };
    });
    await expectFound('a read shows what the region had');
  });

  test('read leases never end', async () => {
    plant('replication/consistency/lease-holder.ts', async (original) => {
      const { LeaseHolder, ...others } = await original<{ LeaseHolder: new () => object }>();
      return {
        ...others,
        LeaseHolder: class extends LeaseHolder {
          get untilMs(): number {
            return Number.POSITIVE_INFINITY;
          }
        },
      };
    });
    await expectFound('I16 what the level promises', {}, strong);
  });

  test('refusals tell of writes that other regions do not have yet', async () => {
    type Answering = (answering: Promise<unknown>, context: unknown) => Promise<unknown>;
    plant('engine/consistency/consistency-guard.ts', async (original) => {
      const { ConsistencyGuard, ...others } = await original<{ ConsistencyGuard: { prototype: object } }>();
      const afterCommit = Reflect.get(ConsistencyGuard.prototype, 'afterCommit') as Answering;
      Object.assign(ConsistencyGuard.prototype, {
        afterCommit(this: object, answering: Promise<unknown>, context: unknown): Promise<unknown> {
          return answering.then((answer) => afterCommit.call(this, Promise.resolve(answer), context));
        },
      });
      return { ...others, ConsistencyGuard };
    });
    // Many conditions that fail, and nothing else that could.
    const conditional = (swarm: Swarm): Swarm => ({
      ...strong(swarm),
      ...{ conflicts: 'lastWriter', uniqueValues: 0, defaultTtl: undefined },
      ...{ withIfMatch: 0.3, withBatch: 0, withLists: 0 },
      mix: { ...swarm.mix, delete: 0, create: 0.3 },
    });
    await expectFound('I16 what the level promises', {}, conditional);
  });

  test('tokens say the same version whatever the members are', async () => {
    plantInCausality(({ formatSessionToken }) => ({
      formatSessionToken: (rangeId, token, origins) =>
        formatSessionToken(rangeId, { ...token, version: 1 }, origins),
    }));
    await expectFound('I11 session token promise');
  });

  test('writes do not ask which version they replace', async () => {
    const wrapRegion = (region: RegionUnderTest): RegionUnderTest =>
      wrapped(region, { call: (request) => region.call({ ...request, ifMatch: undefined }) });
    const single = (swarm: Swarm): Swarm => ({ ...swarm, account: 'single', withIfMatch: 0.3 });
    await expectFound('I16 what the level promises', { wrapRegion }, single);
  });

  test('what a transaction reads is not of the moment at which it writes', async () => {
    const wrapRegion = (region: RegionUnderTest): RegionUnderTest =>
      wrapped(region, {
        batch: async (requests) => {
          const isRead = ({ kind }: (typeof requests)[number]) => kind === 'read';
          const [reads, writes] = [requests.filter(isRead), requests.filter((one) => !isRead(one))];
          const batch = async (some: typeof requests) => (await region.batch?.(some)) ?? [];
          const found = await batch(reads);
          return [...found, ...(writes.length > 0 ? await batch(writes) : [])];
        },
      });
    const listed = (swarm: Swarm): Swarm => ({
      ...swarm,
      ...{ account: 'single', conflicts: 'lastWriter', uniqueValues: 0, defaultTtl: undefined },
      ...{ withLists: 0.5, withBatch: 0 },
    });
    await expectFound('transactions on lists are serializable', { wrapRegion }, listed);
  });

  test('an entry that comes twice is received twice', async () => {
    type Deliverable = (applied: unknown, entries: readonly Uint8Array[]) => readonly unknown[];
    plant('partition/write/delivery.ts', async (original) => {
      const { deliverable, ...others } = await original<{ deliverable: Deliverable }>();
      let calls = 0;
      // Not each time: regions would double what they pass on until nobody has memory left.
      const twice: Deliverable = (...call) =>
        deliverable(...call).flatMap((entry) => (++calls % 20 === 0 ? [entry, entry] : [entry]));
      return { ...others, deliverable: twice };
    });
    await expectFound(/AssertionError: operations of one origin arrive once/);
  });

  test('a region with an empty disk answers before it has caught up', async () => {
    await expectFound('I18 only what everybody has is collected', { admitsAtOnce: true });
  });

  test('a region with an empty disk goes on under its old origin', async () => {
    await expectFound('I18 only what everybody has is collected', { keepsOrigins: true });
  });

  test('nobody remembers what others had, and a region does not mind who has unknown writes of it', async () => {
    plantForgetfulness({ takesIn: false });
    plant('replication/pull/sent-watermarks.ts', async (original) => {
      const { SentWatermarks, ...others } = await original<{
        SentWatermarks: new (self: number) => object;
      }>();
      return {
        ...others,
        SentWatermarks: class extends SentWatermarks {
          problem(): undefined {}
        },
      };
    });
    await expectFound('I2 quiet regions have equal vectors', {}, aged);
  });

  test('a region does not mind that others know it to have had more', async () => {
    plant('replication/pull/sent-watermarks.ts', async (original) => ({
      ...(await original<object>()),
      lossOf: () => undefined,
    }));
    await expectFound('I2 quiet regions have equal vectors', {}, aged);
  });

  test('nobody remembers what others had, and views take in what they have forgotten too much for', async () => {
    plantForgetfulness({ takesIn: true });
    await expectFound('I1 equal vectors, equal state', {}, agedAndDeleting, SCALES.small);
  });

  test('nobody remembers what others had: nothing is found, for views are made anew', async () => {
    plantForgetfulness({ takesIn: false });
    // The one before is noticed in the first of these worlds.
    const seed = knownSeed(
      'nobody remembers what others had, and views take in what they have forgotten too much for',
    );
    await expectNothingFound([seed, 0, 1].slice(0, runs(3)), agedAndDeleting, SCALES.small);
  });

  test('increments are overwritten', async () => {
    plantInMerge(({ recordOperation }) => ({
      recordOperation: (state, operation) =>
        recordOperation(
          state,
          operation.kind === 'put'
            ? { ...operation, patch: undefined, update: undefined, overwrite: undefined }
            : operation,
        ),
    }));
    await expectFound('I3 acknowledged writes are visible, covered or beaten');
  });

  test('a patch is a whole write while a loser is kept', async () => {
    plantInMerge(({ isMerged, patchBase }) => ({
      patchBase: (state) => (state.siblings.length > 1 && !isMerged(state) ? undefined : patchBase(state)),
    }));
    const counting = { account: 'multi', conflicts: 'lastWriter', uniqueValues: 0, withCount: 0.5 } as const;
    await expectFound('I3 acknowledged writes are visible, covered or beaten', {}, (swarm) => ({
      ...swarm,
      ...counting,
      conflictPath: '/priority',
      defaultTtl: undefined,
    }));
  });

  const replayed = (swarm: Swarm): Swarm => ({
    ...swarm,
    account: 'multi',
    conflicts: 'lastWriter',
    conflictPath: '/_ts',
    withCount: 0.5,
  });

  test('updates are replayed in the order of their arrival', async () => {
    plantInMerge(({ recordOperation }) => ({
      recordOperation: (state, operation) => {
        const turn = (state.history?.lastTurn ?? 0) + 1;
        return recordOperation(
          state,
          operation.update ? { ...operation, update: { ...operation.update, turn } } : operation,
        );
      },
    }));
    await expectFound('I7 visible is a function of the set of operations', {}, replayed);
  });

  test('updates are folded before they are stable', async () => {
    plantInMerge(({ collect }) => ({
      collect: (state, isStable, ...rest) => collect(state, state.history ? () => true : isStable, ...rest),
    }));
    await expectFound('I18 only what everybody has is collected', {}, replayed);
  });
});

describe('in unique keys', () => {
  const unique = (swarm: Swarm): Swarm => ({ ...swarm, account: 'multi', uniqueValues: 4 });

  test('items that lost their values stay visible', async () => {
    plantInMerge(() => ({ losingClaims: () => new Set<string>() }));
    await expectFound('I10 one visible item for each unique value', {}, unique);
  });

  test('items lose to items that have lost themselves', async () => {
    plantInMerge(({ losingClaims }) => ({
      losingClaims: (claims) => {
        const loses = ({ key }: Claim, pair: readonly Claim[]) => losingClaims(pair).has(key);
        const losers = claims.filter((one) => claims.some((other) => loses(one, [one, other])));
        return new Set(losers.map(({ key }) => key));
      },
    }));
    await expectFound('I10 one visible item for each unique value', {}, unique);
  });

  test('what was seen to lose comes back with the next write', async () => {
    plant('partition/write/cascaded-deletes.ts', async (original) => ({
      ...(await original<object>()),
      endSuppressedBy: () => undefined,
      *cascadedDeletesOf() {
        yield;
        return [];
      },
    }));
    await expectFound('I10 one visible item for each unique value', {}, unique);
  });

  test('the store has no claims', async () => {
    const wrapStore = (store: Store): Store =>
      wrapped(store, { get: (key) => (key[4] === 'q'.charCodeAt(0) ? undefined : store.get(key)) });
    await expectFound('I10 one visible item for each unique value', { wrapStore }, unique);
  });
});

describe('in the time to live', () => {
  const timed = (swarm: Swarm): Swarm => ({
    ...swarm,
    ...{ account: 'multi', conflicts: 'lastWriter', uniqueValues: 0, defaultTtl: 3, skewMsMax: 50 },
    withCount: 0,
    skewMs: swarm.skewMs.map(() => 50),
  });

  test('items are shown after their time', async () => {
    type Rule = new (nowMs: () => number) => object;
    plant('partition/ttl/expiry.ts', async (original) => {
      const { ExpiryRule, ...others } = await original<{ ExpiryRule: Rule }>();
      return {
        ...others,
        ExpiryRule: class extends ExpiryRule {
          shown(visible: unknown): unknown {
            return visible;
          }
        },
      };
    });
    await expectFound('a read shows what the region had', {}, timed);
  });

  test('what has expired is taken away whatever others wrote meanwhile', async () => {
    plantInMerge(({ recordOperation }) => ({
      recordOperation: (state, operation) => {
        const incarnations = state.siblings.map(({ incarnation }) => incarnation);
        const isExpiry = operation.kind === 'expire' && incarnations.length > 0;
        return recordOperation(state, isExpiry ? { ...operation, kind: 'delete', incarnations } : operation);
      },
    }));
    await expectFound('I1 equal vectors, equal state', {}, timed);
  });
});

describe('in conflicts for people and procedures', () => {
  const decided =
    (conflicts: Swarm['conflicts']) =>
    (swarm: Swarm): Swarm => ({ ...swarm, account: 'multi', uniqueValues: 0, conflicts, withSettle: 0.05 });

  test('a write forgets what its origin saw lose', async () => {
    plantInMerge(() => ({ losersOf: () => [] }));
    await expectFound('I13 conflicts are what lost and was not dealt with', {}, decided('feed'));
  });

  test('what gives way for its unique values has not lost', async () => {
    plantInMerge(({ losersOf }) => ({ losersOf: (state) => losersOf(state) }));
    const rivals = (swarm: Swarm): Swarm => ({ ...decided('feed')(swarm), uniqueValues: 3 });
    await expectFound('I13 conflicts are what lost and was not dealt with', {}, (swarm) => ({
      ...rivals(swarm),
      defaultTtl: undefined,
    }));
  });

  test('a restart forgets conflicts, and that they were for people', async () => {
    plantInMerge(({ decodeItemState }) => ({
      decodeItemState: (reader, visibleBody) => ({
        ...decodeItemState(reader, visibleBody),
        conflicts: undefined,
        referred: undefined,
      }),
    }));
    await expectFound('I13 conflicts are what lost and was not dealt with', {}, decided('procedure'));
  });

  test('marks of conflicts that were dealt with are dropped, stable or not', async () => {
    plantInMerge(({ collect }) => ({
      collect: (state, isStable) => collect({ ...state, settled: undefined }, isStable),
    }));
    await expectFound('I13 conflicts are what lost and was not dealt with', {}, decided('feed'));
  });

  test('a merge procedure runs twice', async () => {
    type Run = (options: unknown, conflict: unknown, procedure: unknown, mayDecide: () => boolean) => unknown;
    plant('engine/conflicts/merge-procedure.ts', async (original) => {
      const { runMergeProcedure, ...others } = await original<{ runMergeProcedure: Run }>();
      const run: Run = async (options, conflict, procedure) => {
        await runMergeProcedure(options, conflict, procedure, () => true);
        return runMergeProcedure(options, conflict, procedure, () => true);
      };
      return { ...others, runMergeProcedure: run };
    });
    await expectFound('I12 a merge procedure decides once', {}, decided('procedure'));
  });

  test('a merge procedure that throws over what has changed meanwhile is believed', async () => {
    plant('partition/write/transaction.ts', async (original) => {
      const { Transaction, ...others } = await original<{ Transaction: { prototype: object } }>();
      Object.defineProperty(Transaction.prototype, 'isOutdated', { get: () => false });
      return { ...others, Transaction };
    });
    await expectFound('I12 a merge procedure decides once', {}, decided('procedure'));
  });
});

describe('in responses', () => {
  test('a refused write takes effect', async () => {
    await expectFound('I4 nothing out of thin air, nothing twice', { wrapRegion: writingWhenRefused });
  });

  test('reads are served from a stale cache', async () => {
    const wrapRegion = (region: RegionUnderTest): RegionUnderTest => {
      const cache = new Map();
      const call: RegionUnderTest['call'] = async (request) => {
        const result = await region.call(request);
        if (request.kind !== 'read') return result;
        const key = JSON.stringify(request.item);
        if (!cache.has(key)) cache.set(key, result);
        return { ...cache.get(key), sessionToken: result.sessionToken };
      };
      return wrapped(region, { call });
    };
    await expectFound('a read shows what the region had', { wrapRegion });
  });

  test('queries miss an item', async () => {
    const wrapRegion = (region: RegionUnderTest): RegionUnderTest =>
      wrapped(region, { find: async (value) => (await region.find(value)).slice(0, -1) });
    await expectFound('I7 visible is a function of the set of operations', { wrapRegion });
  });
});

describe('below', () => {
  test('the log acknowledges before it is durable', async () => {
    const wrapLog = (log: Log): Log =>
      wrapped(log, {
        append: (partition, expectedTail, entries) => {
          void log.append(partition, expectedTail, entries);
          return Promise.resolve(expectedTail + entries.length);
        },
      });
    await expectFound('I11 session token promise', { wrapLog });
  });

  test('the store keeps its position and loses an item', async () => {
    let batches = 0;
    const wrapStore = (store: Store): Store =>
      wrapped(store, {
        batch: () => {
          const batch = store.batch();
          let isLosing = ++batches % 5 === 0;
          const set: typeof batch.set = (key, value) => {
            if (!isLosing) batch.set(key, value);
            isLosing = false;
          };
          return { ...batch, set };
        },
      });
    await expectFound('I7 visible is a function of the set of operations', { wrapStore });
  });
});

test('nothing planted, nothing found', async () => {
  await expectSoundWithout();
});
