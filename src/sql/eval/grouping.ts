/** Hash-based GROUP BY and DISTINCT. Values are keyed by their canonical JSON, or by its digest. */

import { assert, finish, type Json, SpreadMap } from '../../base/index.ts';
import { canonicalText, type Value } from '../../scan/index.ts';
import type { AggregateCall, Frame, GroupKey } from '../binder/binder.ts';
import { ENTRY_BYTES, type MemoryCount, sizeOf } from '../execution/query-memory.ts';
import type { Accumulator } from './aggregates.ts';
import { compactSteps, effortOf, IDENTITY_LENGTH_MAX, identitySteps, sizeSteps } from './long-values.ts';
import { EFFORT_AT_ONCE } from './long-work.ts';

/** The keys and aggregates of a grouped query. Without keys there is exactly one group, even with no rows. */
export interface Grouping {
  readonly keys: readonly GroupKey[];
  readonly aggregates: readonly AggregateCall[];
  /** The call site for comparing and measuring values: see `FrameLayout.newSite`. */
  readonly site: number;
}

export interface Group {
  /** A string that only equal keys share. */
  readonly identity: string;
  readonly keys: readonly Value[];
  readonly accumulators: readonly Accumulator[];
  /** The number of the item that produced the group's first row; 0 if its rows are not items. */
  readonly origin: number;
}

/** A group of one partition, as plain data. */
export interface PartialGroup extends Omit<Group, 'accumulators'> {
  readonly states: readonly (readonly Value[])[];
}

export interface SortedRow {
  /** The row's values for the ORDER BY terms. */
  readonly values: readonly Value[];
}

export interface SortedGroup extends SortedRow {
  readonly group: Group;
}

const ACCUMULATOR_BYTES = 64;

/** The groups of one execution, in the order of their first rows until `reorder` is called. */
export class Groups {
  readonly #grouping: Grouping;
  readonly #memory: MemoryCount;
  #all: Group[] = [];
  readonly #byIdentity = new SpreadMap<Group>();
  /** All of them with their sort values, once they have been sorted. */
  sorted: readonly SortedGroup[] = [];
  /** The group of the row that was added last, and the arguments of its aggregates. */
  lastGroup: Group | undefined;
  readonly lastOperands: Value[] = [];
  readonly #identities: string[] = [];
  /** The single group of a query without keys. */
  readonly #whole: Group | undefined;

  constructor(grouping: Grouping, memory: MemoryCount) {
    this.#grouping = grouping;
    this.#memory = memory;
    if (grouping.keys.length > 0) return;
    this.#whole = this.#newGroup({ identity: '', keys: [], origin: 0 });
  }

  /** Adds the row in the frame to its group. */
  add(frame: Frame, origin = 0): void {
    const { aggregates, site } = this.#grouping;
    const values = this.lastOperands;
    const identities = this.#identities;
    // Evaluate all operands before changing any state, because a deferred evaluation is replayed.
    for (let i = 0; i < aggregates.length; i++) {
      const { aggregate, operand } = aggregates[i] as AggregateCall;
      const value = operand(frame);
      values[i] = value;
      if (aggregate.isSet && value !== undefined) identities[i] = identityOf(value, site, frame);
    }
    // This comes last: only a new group is measured, and a replay must make the same calls at the site.
    this.lastGroup = this.#whole ?? this.#groupOf(frame, origin);
    const { accumulators } = this.lastGroup;
    for (let i = 0; i < aggregates.length; i++) accumulators[i]?.add(values[i], identities[i]);
  }

  #groupOf(frame: Frame, origin: number): Group {
    const { keys, site } = this.#grouping;
    let text = '';
    const values: Value[] = [];
    for (const { evaluate } of keys) {
      const value = evaluate(frame);
      values.push(value);
      // JSON never begins with a comma, so different lists of keys give different strings.
      text += `,${value === undefined ? '' : compact(identityOf(value, site, frame))}`;
    }
    const identity = compact(text);
    const known = this.#byIdentity.get(identity);
    if (known !== undefined) return known;
    let bytes = ENTRY_BYTES + 2 * identity.length;
    for (const value of values) if (value !== undefined) bytes += sizeWithin(value, site, frame);
    this.#memory.take(bytes);
    return this.#newGroup({ identity, keys: values, origin });
  }

  /** Whether `partials` and `merge` support all aggregates. */
  get isMergeable(): boolean {
    return this.#grouping.aggregates.every(({ aggregate }) => 'merge' in aggregate.create(this.#memory));
  }

  /** The groups as plain data; undefined if they take more than `bytesMax`. */
  partials(bytesMax: number): PartialGroup[] | undefined {
    const partials: PartialGroup[] = [];
    let bytes = 0;
    for (const { identity, keys, origin, accumulators } of this.#all) {
      const states = accumulators.map((accumulator) => accumulator.partial?.() ?? []);
      bytes += entryBytes(identity, keys.concat(...states));
      if (bytes > bytesMax) return undefined;
      partials.push({ identity, keys, origin, states });
    }
    return partials;
  }

  /** Adds a partition's group. Groups must arrive in the order of their origins. */
  merge(partial: PartialGroup): void {
    const { identity, keys, states } = partial;
    let group = this.#whole ?? this.#byIdentity.get(identity);
    if (group === undefined) {
      this.#memory.take(entryBytes(identity, keys));
      group = this.#newGroup(partial);
    }
    for (const [place, state] of states.entries()) group.accumulators[place]?.merge?.(state);
  }

  get size(): number {
    return this.#all.length;
  }

  #newGroup({ identity, keys, origin }: Omit<Group, 'accumulators'>): Group {
    const { aggregates } = this.#grouping;
    this.#memory.take(ACCUMULATOR_BYTES * aggregates.length);
    const accumulators = aggregates.map((call) => call.aggregate.create(this.#memory));
    const group = { identity, keys, origin, accumulators };
    if (keys.length > 0) this.#byIdentity.set(identity, group);
    this.#all.push(group);
    return group;
  }

  all(): readonly Group[] {
    return this.#all;
  }

  /** Replaces the order of the groups. */
  reorder(sorted: readonly SortedGroup[]): void {
    assert(sorted.length === this.#all.length, 'sorting keeps every group');
    this.#all = sorted.map(({ group }) => group);
    this.sorted = sorted;
  }

  /** Loads only the group's keys into the frame, since computing its aggregates may be expensive. */
  showKeys(group: Group, frame: Frame): void {
    this.#grouping.keys.forEach(({ slot }, index) => {
      frame.slots[slot] = group.keys[index];
    });
  }

  /** Loads the group's keys and aggregate results into the frame. */
  show(group: Group, frame: Frame): void {
    this.showKeys(group, frame);
    const { aggregates } = this.#grouping;
    aggregates.forEach(({ slot }, index) => {
      frame.slots[slot] = group.accumulators[index]?.result();
    });
  }
}

function entryBytes(identity: string, values: readonly Value[]): number {
  let bytes = ENTRY_BYTES + 2 * identity.length;
  for (const value of values) if (value !== undefined) bytes += sizeOf(value);
  return bytes;
}

/** The rows of a blocking query, in order, after all items were read. */
export interface GatheredRows {
  /** Undefined when the rows are `texts`. */
  readonly groups: Groups | undefined;
  /** The rows as JSON texts, if the outermost query does not group. */
  readonly texts: readonly string[];
  /** The sort values of each row, if the query has an order. */
  readonly sortValues: readonly SortedRow[];
}

/** The set of rows seen so far, for DISTINCT. The order of object members does not matter. */
export class DistinctRows {
  readonly #memory: MemoryCount;
  readonly #site: number;
  readonly #seen = new SpreadMap<true>();

  /** `site`: as in `Grouping`. */
  constructor(memory: MemoryCount, site: number) {
    this.#memory = memory;
    this.#site = site;
  }

  get size(): number {
    return this.#seen.size;
  }

  /** Adds a row, and returns whether it is new. */
  add(value: Exclude<Value, undefined>, frame: Frame): boolean {
    const identity = this.unseen(value, frame);
    if (identity === undefined) return false;
    this.note(identity);
    return true;
  }

  /** The identity to pass to `note` for a new row; undefined if an equal row was added before. */
  unseen(value: Exclude<Value, undefined>, frame: Frame): string | undefined {
    const identity = compact(identityOf(value, this.#site, frame));
    return this.#seen.has(identity) ? undefined : identity;
  }

  note(identity: string): void {
    this.#memory.take(ENTRY_BYTES + 2 * identity.length);
    this.#seen.set(identity, true);
  }
}

/** A string that only equal values share: the canonical text or, for a large value, its digest. */
function identityOf(value: Exclude<Value, undefined>, site: number, frame: Frame): string {
  const effort = effortOf(value);
  if (effort <= EFFORT_AT_ONCE) {
    frame.work.effort += effort;
    return canonicalText(value);
  }
  const steps = () => identitySteps(value);
  const identity = frame.work.valueOf(site, effort, () => finish(steps()), steps);
  assert(typeof identity === 'string', 'the identity of a row is a string');
  return identity;
}

/** Like `sizeOf`, but defers the work for a large value. */
function sizeWithin(value: Json, site: number, frame: Frame): number {
  const effort = effortOf(value);
  if (effort <= EFFORT_AT_ONCE) return sizeOf(value);
  const steps = () => sizeSteps(value);
  return Number(frame.work.valueOf(site, effort, () => finish(steps()), steps));
}

/** The text or, if it is long, its digest. Collisions are assumed not to occur. */
function compact(text: string): string {
  return text.length <= IDENTITY_LENGTH_MAX ? text : finish(compactSteps(text));
}
