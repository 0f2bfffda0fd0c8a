import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Json } from '../../../src/base/index.ts';
import {
  type Dot,
  type StabilityReport,
  StabilityTracker,
  VersionVector,
} from '../../../src/causality/index.ts';
import { collect } from '../../../src/merge/collection.ts';
import { applyOperation } from '../../../src/merge/conflict.ts';
import {
  EMPTY_ITEM,
  etagOf,
  type ItemState,
  liveIncarnations,
  patchBase,
  visiblePut,
} from '../../../src/merge/item-state.ts';
import type { Delete, ItemOperation, Put } from '../../../src/merge/operation.ts';
import { type PathEdit, valueAt } from '../../../src/resource/index.ts';
import { applyEdits, textOf } from '../../kit/item-edits.ts';
import { referenceVisible, withoutSystem } from '../../kit/item-reference.ts';
import { runs } from '../../kit/properties.ts';

/*
 * Random histories of one item: regions write locally, deliver each other's writes causally in any order,
 * gossip what they have, and collect at any moment. After every step, what a region shows must be what the
 * reference makes of the set of writes it has; and regions with the same set must hold the same state.
 * The same properties must find each fault that is planted below, or they prove nothing.
 */

/** What is under test; planted faults replace parts of it. */
interface Rules {
  apply(state: ItemState, operation: ItemOperation): ItemState;
  collect(state: ItemState, isStable: (dot: Dot) => boolean, now: number): ItemState | undefined;
  /** The writes that a region considers stable. */
  stable(tracker: StabilityTracker, applied: VersionVector): VersionVector;
  isDeliverable(applied: VersionVector, operation: ItemOperation): boolean;
}

const SOUND: Rules = {
  apply: applyOperation,
  collect: (state, isStable) => collect(state, isStable),
  stable: (tracker, applied) => tracker.stable(applied),
  isDeliverable: (applied, operation) => applied.coversAll(operation.context),
};

type Step =
  | { kind: 'put'; at: number; priority: number | undefined; skew: number }
  | { kind: 'patch'; at: number; priority: number | undefined; skew: number; edits: readonly PathEdit[] }
  | { kind: 'delete'; at: number; skew: number }
  /** The visible version expires, if all regions have it. */
  | { kind: 'expire'; at: number }
  | { kind: 'deliver'; at: number; which: number }
  | { kind: 'gossip'; at: number; to: number }
  | { kind: 'collect'; at: number };

interface History {
  readonly regions: number;
  readonly steps: readonly Step[];
  /** Draws of the final delivery: which region takes which of its deliverable operations next. */
  readonly rest: readonly number[];
}

class Region {
  readonly origin: number;
  readonly applied = new VersionVector();
  readonly known: ItemOperation[] = [];
  readonly tracker: StabilityTracker;
  state: ItemState = EMPTY_ITEM;
  /** The same operations, never collected. */
  uncollected: ItemState = EMPTY_ITEM;

  constructor(origin: number, origins: readonly number[]) {
    this.origin = origin;
    this.tracker = new StabilityTracker({
      self: origin,
      membership: { epoch: 1, origins },
    });
  }
}

class World {
  readonly regions: Region[];
  readonly #rules: Rules;
  readonly #written: ItemOperation[] = [];
  #incarnations = 0;
  #clock = 0;

  constructor(count: number, rules: Rules) {
    const origins = Array.from({ length: count }, (_, index) => index + 1);
    this.regions = origins.map((origin) => new Region(origin, origins));
    this.#rules = rules;
  }

  run(step: Step): void {
    const region = this.#region(step.at);
    this.#clock += 1;
    if (step.kind === 'put' || step.kind === 'patch' || step.kind === 'delete') this.#write(region, step);
    else if (step.kind === 'expire') this.#expire(region);
    else if (step.kind === 'deliver') this.deliver(step.at, step.which);
    else if (step.kind === 'gossip') {
      for (const report of region.tracker.reports(region.applied))
        this.#region(step.to).tracker.observe(report);
    } else this.#collect(region);
    this.#check(region);
  }

  /** Whether there was anything to deliver. */
  deliver(at: number, which: number): boolean {
    const region = this.#region(at);
    const next = this.#written.filter(
      (one) =>
        one.dot.n === region.applied.get(one.dot.origin) + 1 &&
        this.#rules.isDeliverable(region.applied, one),
    );
    const chosen = next[which % Math.max(1, next.length)];
    if (chosen === undefined) return false;
    this.#apply(region, chosen);
    this.#check(region);
    return true;
  }

  /** Delivers all writes. Then all regions must have the same vector, and the same state after collection. */
  finish(draws: readonly number[]): void {
    let draw = 0;
    const next = () => draws[draw++ % draws.length] ?? 0;
    for (let isBusy = true; isBusy;) {
      isBusy = false;
      const first = next();
      for (let place = 0; place < this.regions.length; place++) {
        if (this.deliver((first + place) % this.regions.length, next())) isBusy = true;
      }
    }
    for (const region of this.regions)
      expectSame(region.known.length, this.#written.length, 'all is delivered');
    for (let round = 0; round < 2; round++) {
      for (const from of this.regions) {
        const reports: StabilityReport[] = from.tracker.reports(from.applied);
        for (const to of this.regions) for (const report of reports) to.tracker.observe(report);
      }
    }
    for (const region of this.regions) {
      this.#collect(region);
      this.#check(region);
      const { siblings, tombstones, pending = [] } = region.state;
      expectSame(
        [siblings.length < 2, tombstones.length],
        [true, 0],
        'quiet regions forget all but the winner',
      );
      expectSame(siblings[0]?.patch?.context, undefined, 'quiet regions forget what a patch had seen');
      const isRest = pending.every((one) => one.kind === 'count' && one.increments.length === 0);
      expectSame(isRest, true, 'quiet regions forget edits');
      expectSame(visiblePut(region.state), visiblePut(this.#region(0).state), 'quiet regions show the same');
    }
  }

  #region(at: number): Region {
    const region = this.regions[at % this.regions.length];
    if (region === undefined) throw new Error('a world has regions');
    return region;
  }

  #write(region: Region, step: Step & { skew: number }): void {
    const n = region.applied.get(region.origin) + 1;
    const head = {
      dot: { origin: region.origin, n },
      context: region.applied.clone(),
      // Clocks differ by more than a few steps, so time and causality often disagree: neither may matter
      // alone.
      time: 100 + this.#clock + 5 * step.skew,
    };
    const visible = visiblePut(region.state);
    const text = `${region.origin}.${n}`;
    if (step.kind === 'put' || (step.kind === 'patch' && visible === undefined)) {
      this.#incarnations += 1;
      const incarnation = visible?.incarnation ?? this.#incarnations;
      const body = textOf({ text, n: n % 3, o: { n: 1, p: text } });
      const operation: Put = { kind: 'put', ...head, incarnation, priority: step.priority, body };
      this.#written.push(operation);
      this.#apply(region, operation);
    } else if (step.kind === 'patch' && visible !== undefined) {
      const item = withoutSystem(visible);
      const edits = applyEdits(item, step.edits);
      const base = patchBase(region.state);
      const patch = base && { base, edits };
      const { incarnation } = visible;
      const put = { kind: 'put' as const, ...head, incarnation, priority: step.priority, patch };
      const operation: Put = { ...put, body: textOf(item) };
      this.#written.push(operation);
      this.#apply(region, operation);
    } else if (visible !== undefined) {
      const operation: Delete = { kind: 'delete', ...head, incarnations: liveIncarnations(region.state) };
      this.#written.push(operation);
      this.#apply(region, operation);
    }
  }

  #expire(region: Region): void {
    const stable = this.#rules.stable(region.tracker, region.applied);
    const { siblings } = region.state;
    if (siblings.length === 0 || !siblings.every(({ dot }) => stable.covers(dot))) return;
    const dot = { origin: region.origin, n: region.applied.get(region.origin) + 1 };
    const head = { dot, context: region.applied.clone(), time: 100 + this.#clock };
    const operation = { kind: 'expire' as const, ...head };
    this.#written.push(operation);
    this.#apply(region, operation);
  }

  #apply(region: Region, operation: ItemOperation): void {
    region.state = this.#rules.apply(region.state, operation);
    region.uncollected = this.#rules.apply(region.uncollected, operation);
    region.applied.advance(operation.dot.origin, operation.dot.n);
    region.known.push(operation);
  }

  #collect(region: Region): void {
    const stable = this.#rules.stable(region.tracker, region.applied);
    for (const member of this.regions)
      expectSame(member.applied.coversAll(stable), true, 'stable is known to all');
    region.state = this.#rules.collect(region.state, (dot) => stable.covers(dot), this.#clock) ?? EMPTY_ITEM;
  }

  #check(region: Region): void {
    const expected = referenceVisible(region.known);
    for (const state of [region.uncollected, region.state]) {
      const visible = visiblePut(state);
      const which = state === region.state ? 'collection changes nothing' : 'visible = reference';
      expectSame(visible?.dot, expected?.put.dot, which);
      if (visible === undefined || expected === undefined) continue;
      expectSame(withoutSystem(visible), expected.merged?.item ?? withoutSystem(expected.put), which);
    }
    const [shown, whole] = [visiblePut(region.state), visiblePut(region.uncollected)];
    expectSame(shown && etagOf(shown), whole && etagOf(whole), 'collection changes no etag');
    expectSame(shown?.body, whole?.body, 'collection changes no byte');
    for (const other of this.regions) {
      if (other === region || !other.applied.equals(region.applied)) continue;
      expectSame(other.uncollected, region.uncollected, 'equal vectors, equal states');
      expectSame(visiblePut(other.state)?.body, shown?.body, 'equal vectors, equal bytes');
      // Writes that one of two equal regions knows to be stable are stable in the other too, even if it does
      // not know yet.
      const [one, two] = [region, other].map((each) => this.#rules.stable(each.tracker, each.applied));
      const isStable = (dot: Dot) => one?.covers(dot) === true || two?.covers(dot) === true;
      expectSame(
        collect(other.state, isStable),
        collect(region.state, isStable),
        'equal after equal collection',
      );
    }
  }
}

/** `expect` is too slow for millions of comparisons. */
function expectSame(actual: unknown, expected: unknown, message: string): void {
  if (!isDeepStrictEqual(actual, expected)) expect(actual, message).toEqual(expected);
}

const place = fc.nat({ max: 4 });
const skew = fc.integer({ min: -2, max: 2 });
/** Few values, so that ties happen; `undefined` is an item without a number at the path. */
const userPath = fc.option(fc.integer({ min: 0, max: 2 }), { nil: undefined });

/** `patches`: from 0, for whole writes only, to 3, for hardly anything else; 4: inside one another. */
function histories(priority: fc.Arbitrary<number | undefined>, patches: number): fc.Arbitrary<History> {
  const put = fc.record({ kind: fc.constant('put' as const), at: place, priority, skew });
  const nested = [['o'], ['o', 'n'], ['o', 'p'], ['o', 'q'], ['o', 'q', 'r'], ['o', 'q', 's']];
  const path = fc.constantFrom(...(patches > 3 ? nested : [['n'], ['n', 'x'], ['m'], ...nested]));
  const objects: Json[] = [{}, { n: 3 }, { q: { r: 4 } }];
  const value = fc.constantFrom<Json>(...objects, 1, ...(patches > 3 ? [] : [2, 'x', [1, { n: 1 }]]));
  const by = fc.oneof(
    { weight: 4, arbitrary: fc.integer({ min: -2, max: 9 }) },
    { weight: 1, arbitrary: fc.constantFrom(0.1, 0.2, 1e16) },
  );
  const edit: fc.Arbitrary<PathEdit> = fc.oneof(
    fc.record({ kind: fc.constant('set' as const), path, value }),
    fc.record({ kind: fc.constant('remove' as const), path }),
    { weight: 2, arbitrary: fc.record({ kind: fc.constant('increment' as const), path, by }) },
  );
  const edits = fc.array(edit, { minLength: 1, maxLength: 3 });
  const patch = fc.record({ kind: fc.constant('patch' as const), at: place, priority, skew, edits });
  const remove = fc.record({ kind: fc.constant('delete' as const), at: place, skew });
  const deliver = fc.record({ kind: fc.constant('deliver' as const), at: place, which: fc.nat({ max: 9 }) });
  const gossip = fc.record({ kind: fc.constant('gossip' as const), at: place, to: place });
  const expiry = fc.record({ kind: fc.constant('expire' as const), at: place });
  const collection = fc.record({ kind: fc.constant('collect' as const), at: place });
  const step = fc.oneof(
    { weight: Math.max(1, 4 - patches), arbitrary: put },
    { weight: 2 * patches, arbitrary: patch },
    { weight: patches > 2 ? 1 : 2, arbitrary: remove },
    { weight: 8, arbitrary: deliver },
    { weight: 4, arbitrary: gossip },
    { weight: 4, arbitrary: collection },
    { weight: 2, arbitrary: expiry },
  );
  return fc.record({
    regions: fc.integer({ min: 3, max: 5 }),
    steps: fc.array(step, { minLength: 5, maxLength: 60, size: 'max' }),
    rest: fc.array(fc.nat({ max: 9 }), { minLength: 8, maxLength: 8 }),
  });
}

function simulate(history: History, rules: Rules): void {
  const world = new World(history.regions, rules);
  for (const step of history.steps) world.run(step);
  world.finish(history.rest);
}

describe('any history of writes, deliveries, gossip and collections', () => {
  test.each([
    ['/_ts', 'whole writes', 0, fc.constant(undefined)],
    ['a user path', 'whole writes', 0, userPath],
    ['/_ts', 'patches', 3, fc.constant(undefined)],
    ['a user path', 'patches', 3, userPath],
    ['a user path', 'patches inside one another', 4, userPath],
    ['a user path', 'both', 2, userPath],
  ])('last writer wins on %s: %s', async (_, __, patches, priority) => {
    await fc.assert(
      fc.property(histories(priority, patches), (history) => simulate(history, SOUND)),
      { numRuns: runs(patches === 0 ? 500 : 150) },
    );
  });
});

const EVERYWHERE = 'put 0, deliver 1 0, deliver 2 0, patch 0 o {}, deliver 1 0, deliver 2 0, ';
const COLLECTED = `${EVERYWHERE}gossip 1 0, gossip 2 0, collect 0, `;

/**
 * Found by chance once, or close to what was: a loser is stable before its winner is, and a region collects
 * an edit before later ones go on top of it. Of each step its kind, the region, and what it takes from which
 * place, gossips to, or sets or adds; last the number at the conflict resolution path.
 */
const FOUND: Record<string, string> = {
  'a stable loser is deleted by who has not seen the winner, a patch':
    'put 1, deliver 2 0, gossip 2 0, put 0, gossip 1 0, patch 0 n 1, deliver 0 0, delete 1, collect 0',
  'and then another patch of the same base arrives':
    'put 1, deliver 2 0, gossip 2 0, put 0, deliver 2 0, gossip 1 0, patch 0 n 1, deliver 0 0, collect 0, ' +
    'delete 1, deliver 2 1, patch 2 m 1, deliver 0 0, deliver 0 0',
  'a stable loser is patched by who has not seen the winner':
    'put 0, put 2, deliver 1 0, gossip 0 2, gossip 1 2, deliver 2 0, collect 2, patch 0 n 1, deliver 0 0, ' +
    'deliver 2 0',
  'a place inside one that was collected is set': `${COLLECTED}patch 1 o.p 1, deliver 0 0`,
  'two of them are': `${COLLECTED}patch 1 o.p 1, patch 2 o.q 1, deliver 0 0, deliver 0 0`,
  'numbers in it are counted': `${COLLECTED}patch 1 o.p +1, patch 2 o.q +1, deliver 0 0, deliver 0 0`,
  'counters are made inside it in two orders': `${EVERYWHERE}patch 0 o.q +1, patch 1 o.p +1, deliver 0 0, deliver 2 0, deliver 2 0, deliver 1 0`,
  'a counter was collected before it counts on':
    'put 0, deliver 1 0, deliver 2 0, patch 0 m +1, deliver 1 0, deliver 2 0, gossip 1 0, gossip 2 0, ' +
    'collect 0, patch 1 m +1, deliver 0 0',
  'what the body shows is replaced by an edit that loses against what is around it':
    'put 1, deliver 2 0, patch 2 o.q {} 1, patch 1 o {} 0, patch 2 o.q 5, deliver 1 0, patch 1 m 1, deliver 1 0',
};

test.each(Object.keys(FOUND))('%s', (name) => {
  const steps = FOUND[name]?.split(', ').map((text): Step => {
    const [kind, region, last = '', what = '', number] = text.split(' ');
    const head = { at: Number(region), skew: 0 };
    const priority = number === undefined ? undefined : Number(number);
    if (kind === 'put') return { kind, ...head, priority };
    const path = last.split('.');
    const edit: PathEdit = what.startsWith('+')
      ? { kind: 'increment', path, by: Number(what) }
      : { kind: 'set', path, value: kind === 'patch' ? (JSON.parse(what) as Json) : null };
    if (kind === 'patch') return { kind, ...head, priority, edits: [edit] };
    if (kind === 'deliver') return { kind, ...head, which: Number(last) };
    if (kind === 'gossip') return { kind, ...head, to: Number(last) };
    return { kind: kind === 'delete' ? kind : 'collect', ...head };
  });
  simulate({ regions: 3, steps: steps ?? [], rest: [0] }, SOUND);
});

/** Plausible mistakes, each with the check that must find it. */
const PLANTED: Record<string, Partial<Rules> & { breaks: string }> = {
  'the winner is decided on arrival': {
    breaks: 'visible = reference',
    apply: (state, operation) => {
      const next = applyOperation(state, operation);
      return { siblings: next.siblings.slice(0, 1), tombstones: next.tombstones };
    },
  },
  'losers are dropped before they are stable': {
    breaks: 'equal after equal collection',
    collect: (state, isStable) =>
      collect({ siblings: state.siblings.slice(0, 1), tombstones: state.tombstones }, isStable),
  },
  'a delete does not name incarnations': {
    breaks: 'visible = reference',
    apply: (state, operation) =>
      applyOperation(state, operation.kind === 'delete' ? { ...operation, incarnations: [] } : operation),
  },
  'a put of a dead incarnation is ignored altogether': {
    breaks: 'visible = reference',
    apply: (state, operation) => {
      const isDead =
        operation.kind === 'put' && state.tombstones.some((one) => one.incarnation === operation.incarnation);
      return isDead ? state : applyOperation(state, operation);
    },
  },
  'marks of the dead are dropped by age': {
    breaks: 'equal after equal collection',
    collect: (state, isStable, now) => {
      const isOld = (dot: Dot) => isStable(dot) || now > 15;
      return collect({ siblings: [], tombstones: state.tombstones }, isOld) === undefined
        ? collect({ siblings: state.siblings, tombstones: [] }, isStable)
        : collect(state, isStable);
    },
  },
  'stable means that all members reported it, whatever is still under way': {
    breaks: 'equal after equal collection',
    stable: (tracker, applied) => tracker.stable(LIMITLESS).meet(applied),
  },
  'stable means that some members have it': {
    breaks: 'stable is known to all',
    stable: (_, applied) => applied,
  },
  'delivery follows each origin, but not causality': {
    breaks: 'equal vectors, equal states',
    isDeliverable: () => true,
  },
  'patches are whole writes': {
    breaks: 'visible = reference',
    apply: (state, operation) =>
      applyOperation(state, operation.kind === 'put' ? { ...operation, patch: undefined } : operation),
  },
  'increments are values': {
    breaks: 'visible = reference',
    apply: (state, operation) => {
      if (operation.kind !== 'put' || operation.patch === undefined) return applyOperation(state, operation);
      const item = withoutSystem(operation);
      const edits = operation.patch.edits.map((edit): PathEdit => {
        if (edit.kind !== 'increment') return edit;
        return { kind: 'set', path: edit.path, value: valueAt(item, edit.path) ?? 0 };
      });
      return applyOperation(state, { ...operation, patch: { ...operation.patch, edits } });
    },
  },
  'edits are forgotten before they are stable': {
    breaks: 'equal after equal collection',
    collect: (state, isStable) =>
      collect({ siblings: state.siblings, tombstones: state.tombstones }, isStable),
  },
  'merged patches become one write before they are stable': {
    breaks: 'collection changes nothing',
    collect: (state, isStable) => {
      const visible = visiblePut(state);
      if (visible?.patch?.merged === undefined) return collect(state, isStable);
      return {
        siblings: [{ ...visible, patch: { ...visible.patch, context: undefined } }],
        tombstones: state.tombstones,
      };
    },
  },
};

/** Covers every report, so that each counts at once. */
const LIMITLESS = new VersionVector([1, 2, 3, 4, 5].map((origin) => [origin, 1e9]));

describe('planted faults are found', () => {
  test.each(Object.keys(PLANTED))('%s', async (name) => {
    const rules = { ...SOUND, ...PLANTED[name] };
    const result = fc.assert(
      fc.property(histories(userPath, 2), (history) => simulate(history, rules)),
      { numRuns: 5000, seed: 20_260_727, endOnFailure: true },
    );
    await expect(result).rejects.toHaveProperty(
      'cause.message',
      expect.stringContaining(`${rules.breaks}: expected`),
    );
  });
});
