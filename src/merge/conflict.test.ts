import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { referenceConflicts } from '../../test/kit/item-reference.ts';
import { runs } from '../../test/kit/properties.ts';
import { ByteReader, ByteWriter } from '../base/index.ts';
import { type Dot, VersionVector } from '../causality/index.ts';
import { collect } from './collection.ts';
import { applyOperation, conflictsOf, losersOf } from './conflict.ts';
import { decodeItemState, encodeItemState } from './item-codec.ts';
import {
  EMPTY_ITEM,
  type ItemState,
  isCollectible,
  liveIncarnations,
  patchBase,
  visiblePut,
} from './item-state.ts';
import type { Delete, ItemOperation, Patch, Put, Refer, Settle } from './operation.ts';

/** One region's copy of one item in a container that keeps its losers. */
class Copy {
  readonly origin: number;
  readonly applied = new VersionVector();
  readonly known: ItemOperation[] = [];
  state: ItemState = EMPTY_ITEM;
  readonly #contestsDeletes: boolean;
  #created = 0;

  /** `contestsDeletes`: the container has a merge procedure. */
  constructor(origin: number, contestsDeletes = false) {
    this.origin = origin;
    this.#contestsDeletes = contestsDeletes;
  }

  #head() {
    const dot = { origin: this.origin, n: this.applied.get(this.origin) + 1 };
    return { dot, context: this.applied.clone(), time: dot.n * 10 + this.origin };
  }

  put(body: string, patch?: Patch): Put {
    const losers = losersOf(this.state);
    const incarnation = visiblePut(this.state)?.incarnation ?? ++this.#created * 1024 + this.origin;
    const put: Put = {
      ...{ kind: 'put' as const, ...this.#head(), incarnation, priority: undefined },
      ...{ keeps: true as const, patch, body: Buffer.from(body) },
      ...(this.#contestsDeletes ? { contestsDeletes: true as const } : {}),
      ...(losers.length === 0 ? {} : { losers }),
    };
    return this.apply(put);
  }

  patch(which: number): Put | undefined {
    const visible = visiblePut(this.state);
    if (visible === undefined) return undefined;
    const { v, ...item } = JSON.parse(Buffer.from(visible.body).toString());
    const name = `m${which % 3}`;
    const body = JSON.stringify({ ...item, [name]: which, v });
    const base = patchBase(this.state);
    return this.put(body, base && { base, edits: [{ kind: 'set', path: [name], value: which }] });
  }

  delete(_?: number): Delete | undefined {
    if (visiblePut(this.state) === undefined) return undefined;
    const losers = losersOf(this.state);
    const incarnations = liveIncarnations(this.state);
    const deletion = { kind: 'delete' as const, ...this.#head(), incarnations };
    return this.apply(losers.length === 0 ? deletion : { ...deletion, losers });
  }

  settle(which: number): Settle | undefined {
    const open = conflictsOf(this.state);
    const conflict = open[which % Math.max(1, open.length)];
    if (conflict === undefined) return undefined;
    return this.apply({ kind: 'settle', ...this.#head(), conflicts: [conflict.dot] });
  }

  refer(which: number): Refer | undefined {
    const open = conflictsOf(this.state);
    const conflict = open[which % Math.max(1, open.length)];
    if (conflict === undefined) return undefined;
    return this.apply({ kind: 'refer', ...this.#head(), conflicts: [conflict.dot] });
  }

  get referred(): string[] {
    return conflictsOf(this.state)
      .filter(({ isReferred }) => isReferred === true)
      .map(nameOf);
  }

  apply<T extends ItemOperation>(operation: T): T {
    this.state = applyOperation(this.state, operation);
    this.applied.advance(operation.dot.origin, operation.dot.n);
    this.known.push(operation);
    return operation;
  }

  canApply({ dot, context }: ItemOperation): boolean {
    return this.applied.get(dot.origin) === dot.n - 1 && this.applied.coversAll(context);
  }

  get conflicts(): string[] {
    return conflictsOf(this.state).map(nameOf);
  }
}

const nameOf = ({ dot, body }: { dot: Dot; body: Uint8Array }) =>
  `${dot.origin}:${dot.n} ${Buffer.from(body)}`;

/** Delivers all that `from` has and `to` lacks. */
function deliver(from: Copy, to: Copy): void {
  for (const operation of from.known) {
    if (!to.applied.covers(operation.dot) && to.canApply(operation)) to.apply(operation);
  }
}

describe('concurrent writes', () => {
  const three = () => [new Copy(1), new Copy(2), new Copy(3)] as const;
  const exchange = (copies: readonly Copy[]) => {
    for (let round = 0; round < 3; round++)
      for (const from of copies) for (const to of copies) if (from !== to) deliver(from, to);
  };

  test('of N regions leave the same N - 1 conflicts in every region', () => {
    const copies = three();
    for (const copy of copies) copy.put(`from ${copy.origin}`);
    exchange(copies);
    for (const copy of copies) expect(copy.conflicts).toEqual(['1:1 from 1', '2:1 from 2']);
    expect(conflictsOf(copies[0].state).map(({ isCreate }) => isCreate)).toEqual([true, true]);
  });

  test('stay conflicts after a later write supersedes them all, until they are settled', () => {
    const [a, b, c] = three();
    a.put('a');
    b.put('b');
    exchange([a, b, c]);
    c.put('merged');
    exchange([a, b, c]);
    for (const copy of [a, b, c]) expect(copy.conflicts).toEqual(['1:1 a']);
    b.settle(0);
    exchange([a, b, c]);
    for (const copy of [a, b, c]) expect(copy.conflicts).toEqual([]);
    for (const copy of [a, b, c])
      expect(Buffer.from(visiblePut(copy.state)?.body ?? []).toString()).toBe('merged');
  });

  test('are no conflicts if their origin replaced them before any region saw a rival', () => {
    const [a, b] = three();
    a.put('first');
    deliver(a, b);
    a.put('a1');
    a.put('a2');
    b.put('b');
    exchange([a, b]);
    expect(a.conflicts).toEqual(b.conflicts);
    expect(a.conflicts).toEqual(['2:1 b']);
    expect(conflictsOf(a.state)[0]?.isCreate).toBe(false);
  });

  test('a settled conflict does not return with a concurrent write that still carries it', () => {
    const [a, b, c] = three();
    a.put('a');
    b.put('b');
    exchange([a, b, c]);
    a.settle(0);
    c.put('c, covering both');
    exchange([a, b, c]);
    for (const copy of [a, b, c]) expect(copy.conflicts).toEqual([]);
  });

  test('a delete wins over concurrent writes of the same item, and leaves nothing', () => {
    const [a, b] = three();
    a.put('first');
    deliver(a, b);
    a.delete();
    b.put('second');
    exchange([a, b]);
    for (const copy of [a, b]) expect([visiblePut(copy.state), copy.conflicts]).toEqual([undefined, []]);
  });

  test('with a merge procedure, a write that lost to a delete is kept, in either arrival order', () => {
    const [a, b, c] = [1, 2, 3].map((origin) => new Copy(origin, true)) as [Copy, Copy, Copy];
    a.put('first');
    exchange([a, b, c]);
    a.delete();
    b.put('late');
    b.put('later');
    deliver(a, c);
    expect([b.conflicts, c.conflicts], 'nobody has seen both').toEqual([[], []]);
    exchange([a, b, c]);
    for (const copy of [a, b, c]) {
      expect(visiblePut(copy.state)).toBeUndefined();
      expect(copy.conflicts).toEqual(['2:2 later']);
      expect(conflictsOf(copy.state)[0]).toMatchObject({ isTombstone: true, isCreate: false });
      expect(collect(copy.state, () => true)?.buried, 'it waits for whoever decides').toHaveLength(1);
    }
    c.put('another item');
    expect(c.state.buried, 'carried along').toBeUndefined();
    exchange([a, b, c]);
    for (const copy of [a, b, c]) expect(copy.conflicts).toEqual(['2:2 later']);
    a.settle(0);
    exchange([a, b, c]);
    for (const copy of [a, b, c]) expect([copy.conflicts, copy.state]).toEqual([[], a.state]);
  });

  test('a conflict that several writes carry merges to the same state in every order', () => {
    const names = ['carried by', 'both'];
    const conflict = { dot: { origin: 9, n: 1 }, time: 5, incarnation: 7, body: Buffer.from('x') };
    const carriers = [4, 5].map((origin, place): Put => {
      const losers = [
        place === 0
          ? { ...conflict, isCreate: false, isTombstone: true as const }
          : { ...conflict, isCreate: true, isReferred: true as const },
      ];
      const body = Buffer.from(names[place] ?? '');
      const context = new VersionVector([[9, 1]]);
      const dot = { origin, n: 1 };
      return {
        kind: 'put',
        ...{ dot, context, time: 10, incarnation: origin, priority: undefined, body, losers },
      };
    });
    const [one, other] = [carriers, carriers.toReversed()].map((order) =>
      order.reduce(applyOperation, EMPTY_ITEM),
    );
    expect(one).toEqual(other);
    expect(one?.conflicts).toEqual([{ ...conflict, isCreate: true, isReferred: true, isTombstone: true }]);
  });

  test('collection keeps open conflicts, and drops the record of a stable settlement', () => {
    const [a, b] = three();
    a.put('a');
    b.put('b');
    exchange([a, b]);
    expect(collect(a.state, () => true)).toBe(a.state);
    a.put('merged');
    const covered = collect(a.state, () => true);
    expect(conflictsOf(covered ?? EMPTY_ITEM).map(nameOf)).toEqual(['1:1 a']);
    a.settle(0);
    expect(a.state.settled).toHaveLength(1);
    expect(collect(a.state, () => false)).toEqual(a.state);
    expect(collect(a.state, () => true)).toEqual({ siblings: a.state.siblings, tombstones: [] });
  });

  test('that are referred to the feed stay there, superseded or collected, until settled', () => {
    const [a, b, c] = three();
    a.put('a');
    b.put('b');
    exchange([a, b, c]);
    a.refer(0);
    exchange([a, b]);
    expect([a.referred, b.referred, c.referred]).toEqual([['1:1 a'], ['1:1 a'], []]);
    expect(collect(a.state, () => true)).toBe(a.state);
    c.put('c, covering both, which knows nothing of that');
    b.put('b, which does');
    exchange([a, b, c]);
    for (const copy of [a, b, c]) {
      expect(copy.referred).toContain('1:1 a');
      copy.state = collect(copy.state, () => true) ?? EMPTY_ITEM;
      expect(copy.referred).toContain('1:1 a');
    }
    const place = a.conflicts.indexOf('1:1 a');
    a.settle(place);
    exchange([a, b, c]);
    for (const copy of [a, b, c]) expect(copy.conflicts).not.toContain('1:1 a');
    expect(a.state.referred).toBeUndefined();
  });

  test('that are settled and concurrently referred stay settled', () => {
    const [a, b, c] = three();
    a.put('a');
    b.put('b');
    exchange([a, b, c]);
    a.settle(0);
    b.refer(0);
    exchange([a, b, c]);
    for (const copy of [a, b, c]) expect(copy.state).toEqual(a.state);
    expect(a.state.referred).toBeUndefined();
    expect(a.conflicts).toEqual([]);
  });

  test('a referred write that wins after all keeps its mark, as it may yet lose a unique value', () => {
    const [a, b, c] = three();
    a.put('a');
    b.put('b');
    deliver(b, c);
    c.delete();
    exchange([a, b]);
    a.refer(0);
    exchange([a, b, c]);
    expect(visiblePut(c.state)?.dot).toEqual({ origin: 1, n: 1 });
    expect(c.state.referred).toHaveLength(1);
    expect(collect(c.state, ({ n }) => n > 1)?.referred).toHaveLength(1);
    const quiet = collect(c.state, () => true) ?? EMPTY_ITEM;
    expect(quiet).toEqual({ siblings: c.state.siblings, tombstones: [], referred: c.state.referred });
    expect(isCollectible(quiet), 'there is nothing to come back for').toBe(false);
    expect(conflictsOf(quiet), 'it is no conflict').toEqual([]);
    expect(conflictsOf(quiet, true), 'unless others have its values').toMatchObject([{ isReferred: true }]);
    c.state = quiet;
    c.put('and this ends it');
    expect(isCollectible(c.state)).toBe(true);
    expect(collect(c.state, () => true)).toEqual({ siblings: c.state.siblings, tombstones: [] });
  });

  test('a referral mark whose conflict is gone is collected once it is stable', () => {
    const [a, b] = three();
    a.put('a');
    b.put('b');
    exchange([a, b]);
    a.refer(0);
    b.delete();
    b.settle(0);
    const late = new Copy(3);
    for (const from of [a, b, a, b]) deliver(from, late);
    expect(collect(late.state, () => true)?.referred).toBeUndefined();
  });
});

test('merged patches stay separate through collection if the item may lose a unique value', () => {
  const [a, b] = [new Copy(1), new Copy(2)];
  a.put('{"_rid":"r","_self":"s","v":0}');
  deliver(a, b);
  a.patch(1);
  b.patch(2);
  deliver(a, b);
  expect(conflictsOf(b.state), 'merged patches are none').toEqual([]);
  const losers = conflictsOf(b.state, true);
  expect(losers.map(({ dot }) => dot)).toEqual([
    { origin: 1, n: 2 },
    { origin: 2, n: 1 },
  ]);
  const quiet = collect(b.state, () => true, true) ?? EMPTY_ITEM;
  expect(conflictsOf(quiet, true)).toEqual(losers);
  expect(collect(b.state, () => true)?.siblings, 'one write where that cannot be').toHaveLength(1);
});

test('merged patches stay separate while they may still lose to a write that a delete hid', () => {
  const [a, b, c, d] = [new Copy(1), new Copy(2), new Copy(3), new Copy(4)];
  c.apply(a.put('{"_rid":"r","_self":"s","v":"deleted"}'));
  a.delete();
  a.apply(b.put('{"_rid":"r","_self":"s","v":"stays"}'));
  deliver(a, d);
  const [best, other] = [a.patch(0) as Put, d.patch(1) as Put];
  a.apply(other);
  d.apply(best);
  const stable = a.applied.clone();
  // Later than both, and merges with neither: it has not seen the first create.
  for (let round = 0; round < 2; round++) b.patch(2);
  // Later still, so that the last patch belongs to the deleted item, and supersedes that rival.
  for (let round = 0; round < 4; round++) c.patch(2);
  deliver(b, c);
  c.patch(2);
  for (const copy of [b, c]) deliver(a, copy);

  c.state = collect(c.state, (dot) => stable.covers(dot)) ?? EMPTY_ITEM;
  expect(b.settle(0)?.conflicts).toEqual([best.dot]);
  deliver(b, c);
  deliver(c, b);
  const [there, here] = [b, c].map(({ state }) => visiblePut(state)?.body.toString());
  expect(there).toContain('"m1":1');
  expect(here).toBe(there);
});

describe('concurrent patches of the same path', () => {
  type Edits = Patch['edits'];
  const set = (name: string, value: number): Edits => [{ kind: 'set', path: [name], value }];
  const increment = (name: string, by: number): Edits => [{ kind: 'increment', path: [name], by }];

  /** Each region patches the common version concurrently. Then all exchange writes, in different orders. */
  function collide(...patches: readonly Edits[]): Copy[] {
    const copies = patches.map((_, place) => new Copy(place + 1));
    const [first] = copies;
    const base = first?.put('{"_rid":"r","_self":"s","n":1}').dot;
    for (const copy of copies) if (first !== undefined && copy !== first) deliver(first, copy);
    for (const [place, edits] of patches.entries())
      copies[place]?.put(`{"_rid":"r","_self":"s","by":${place + 1}}`, base && { base, edits });
    for (const to of copies)
      for (let next = 0; next < copies.length; next++) {
        const from = copies[(to.origin + next) % copies.length];
        if (from !== undefined && from !== to) deliver(from, to);
      }
    return copies;
  }

  const losers = (copies: readonly Copy[]) =>
    copies.map(({ state }) => conflictsOf(state).map(({ dot }) => dot.origin));

  test('are conflicts, each with the body that its writer was given', () => {
    const copies = collide(set('a', 1), set('a', 2));
    expect(losers(copies)).toEqual([[2], [2]]);
    for (const { state } of copies) expect(String(visiblePut(state)?.body)).toContain('"by":1');
  });

  test('are conflicts when one increments what the other sets, in either order', () => {
    expect(losers(collide(increment('n', 1), set('n', 5)))).toEqual([[2], [2]]);
    expect(losers(collide(set('n', 5), increment('n', 1)))).toEqual([[2], [2]]);
  });

  test('also stop concurrent patches of other paths from merging', () => {
    expect(losers(collide(set('a', 1), set('b', 1), set('a', 2)))).toEqual([
      [2, 3],
      [2, 3],
      [2, 3],
    ]);
  });

  test('merge if they only increment, or change different paths', () => {
    expect(losers(collide(increment('n', 1), increment('n', 2), set('a', 1)))).toEqual([[], [], []]);
  });
});

describe('patches of a settled write', () => {
  /** A patch of `base` by a region that has seen nothing later. */
  const patch = (origin: number, base: Put, name: string): Put => ({
    ...{ kind: 'put', dot: { origin, n: 1 }, context: base.context.clone(), time: 50 + origin },
    ...{ incarnation: base.incarnation, priority: undefined, keeps: true },
    patch: { base: base.dot, edits: [{ kind: 'set', path: [name], value: 1 }] },
    body: Buffer.from(`{"_rid":"r","_self":"s","v":0,"${name}":1}`),
  });

  test('compete as written in any arrival order, and the settled write does not return', () => {
    const [a, b] = [new Copy(1), new Copy(2)];
    const base = a.put('{"_rid":"r","_self":"s","v":0}');
    const rival = b.put('{"_rid":"r","_self":"s","v":1}');
    deliver(a, b);
    const settle = b.settle(0) as Settle;
    expect(settle.conflicts).toEqual([base.dot]);
    const seen = new VersionVector([[1, 1]]);
    const patches = [patch(3, { ...base, context: seen }, 'x'), patch(4, { ...base, context: seen }, 'y')];
    const end: Delete = {
      ...{ kind: 'delete', dot: { origin: 5, n: 1 }, context: new VersionVector([[2, 1]]), time: 90 },
      incarnations: [rival.incarnation],
    };
    const [x, y] = patches as [Put, Put];
    const orders = [
      [base, x, y, rival, settle, end],
      [base, rival, settle, x, y, end],
      [base, x, rival, settle, end, y],
    ];
    const [first, ...others] = orders.map((order) => order.reduce<ItemState>(applyOperation, EMPTY_ITEM));
    for (const other of others) expect(other).toEqual(first);
    const visible = JSON.parse(Buffer.from(visiblePut(first ?? EMPTY_ITEM)?.body ?? []).toString());
    expect(visible).toMatchObject({ v: 0, y: 1 });
    expect(conflictsOf(first ?? EMPTY_ITEM).map(({ dot }) => dot)).toEqual([x.dot]);
    const withdrawn = [base, rival, settle].reduce<ItemState>(applyOperation, EMPTY_ITEM);
    expect(visiblePut(withdrawn)?.dot).toEqual(rival.dot);
    const rest = collect(withdrawn, () => true);
    expect(rest, 'when everybody knows').toEqual({ siblings: withdrawn.siblings, tombstones: [] });
    expect(visiblePut(applyOperation(withdrawn, { ...end, context: new VersionVector([[2, 2]]) }))).toBe(
      undefined,
    );
  });

  test('that win include the changes of a settled patch of their lineage', () => {
    const [a, b, c] = [new Copy(1), new Copy(2), new Copy(3)];
    const base = a.put('{"_rid":"r","_self":"s","v":0}');
    deliver(a, b);
    const [dismissed, other] = [a.patch(1) as Put, b.patch(2) as Put];
    deliver(a, c);
    // This happens when the item has lost its unique values.
    const settle: Settle = {
      ...{ kind: 'settle', dot: { origin: 3, n: 1 }, context: c.applied.clone(), time: 90 },
      conflicts: [dismissed.dot],
    };
    const orders = [
      [base, dismissed, settle, other],
      [base, other, dismissed, settle],
    ];
    const [one, two] = orders.map((order) => order.reduce<ItemState>(applyOperation, EMPTY_ITEM)) as [
      ItemState,
      ItemState,
    ];
    expect(two).toEqual(one);
    expect(JSON.parse(String(visiblePut(one)?.body))).toMatchObject({ m1: 1, m2: 2 });
    expect(patchBase(one)).toEqual(base.dot);
  });
});

test('the state of an item stays bounded while a region that lacks a full write keeps winning', () => {
  const [a, b] = [new Copy(1), new Copy(2)];
  a.put('{"_rid":"r","_self":"s","v":0}');
  deliver(a, b);
  a.put('{"_rid":"r","_self":"s","v":1}');
  let most = 0;
  for (let round = 0; round < 400; round++) {
    // The patches of the other region have the later times.
    while (b.applied.get(2) <= a.applied.get(1)) a.apply(b.patch(0) as Put);
    a.patch(1);
    most = Math.max(most, a.state.withdrawn?.length ?? 0);
  }
  expect(most).toBeGreaterThan(10);
  expect(most).toBeLessThan(150);
});

// --- any history -------------------------------------------------------------------------------------------

type Step = {
  readonly kind: 'put' | 'patch' | 'delete' | 'settle' | 'refer' | 'deliver';
  readonly at: number;
  readonly which: number;
};

const step: fc.Arbitrary<Step> = fc.record({
  kind: fc.constantFrom(
    'put',
    'put',
    'patch',
    'patch',
    'delete',
    'settle',
    'refer',
    'deliver',
    'deliver',
    'deliver',
  ),
  at: fc.nat(2),
  which: fc.nat(20),
});

test('any history: the conflicts are a function of the set of operations', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), fc.boolean(), (steps, contestsDeletes) => {
      const copies = [1, 2, 3].map((origin) => new Copy(origin, contestsDeletes));
      const all: ItemOperation[] = [];
      for (const { kind, at, which } of steps) {
        const copy = copies[at] as Copy;
        if (kind === 'deliver') {
          const possible = all.filter((one) => !copy.applied.covers(one.dot) && copy.canApply(one));
          const chosen = possible[which % Math.max(1, possible.length)];
          if (chosen !== undefined) copy.apply(chosen);
        } else {
          const made = kind === 'put' ? copy.put(`{"_rid":"r","_self":"s","v":${which}}`) : copy[kind](which);
          if (made !== undefined) all.push(made);
        }
        expect(conflictsOf(copy.state)).toEqual(referenceConflicts(copy.known));
      }
      for (let left = all.length; left > 0; left--) {
        for (const copy of copies) {
          const next = all.find((one) => !copy.applied.covers(one.dot) && copy.canApply(one));
          if (next !== undefined) copy.apply(next);
        }
      }
      for (const copy of copies) {
        expect(copy.state).toEqual(copies[0]?.state);
        const writer = new ByteWriter(64);
        encodeItemState(writer, copy.state);
        expect(decodeItemState(new ByteReader(writer.finish()))).toEqual(copy.state);
      }
    }),
    { numRuns: runs(750) },
  );
});
