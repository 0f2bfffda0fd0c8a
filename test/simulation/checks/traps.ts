import { sameDot, unixMs, VersionVector } from '../../../src/causality/index.ts';
import type { Incarnation, ItemOperation, Patch, Put } from '../../../src/merge/index.ts';
import type { OperationRecord } from './client-history.ts';

import { itemValue } from './item-value.ts';
import type { Ledger } from './ledger.ts';
import { dotOfEtag, type ModelItem, nameOf } from './model-item.ts';
import type { RegionLog } from './region-log.ts';

/*
 * What makes merging hard, as it came up in one world: where a simple rule would have gone wrong. A world in
 * which nothing of the kind happens is passed by any rule.
 */

export interface TrapsOptions {
  readonly ledger: Ledger;
  readonly records: readonly OperationRecord[];
  readonly regions: readonly string[];
}

/** Writes that meet are near each other in a log: each is compared with so many before it. */
const NEAR = 8;
/** Who went by age would have dropped the mark of a delete after so long. */
const OLD_MS = 5_000;

/** How often each trap came up, by its name. */
export function countTraps({ ledger, records, regions }: TrapsOptions): Map<string, number> {
  const counts = new Map<string, number>();
  const add = (name: string, count: number) => counts.set(name, (counts.get(name) ?? 0) + count);
  const [first = ''] = regions;
  const kept = new Set<string>();
  for (const partition of ledger.partitions()) {
    for (const region of regions) {
      const log = ledger.log(region, partition);
      for (const name of lateWrites(log)) add(name, 1);
      for (const item of log.items.values())
        add('trap: a winner that had lost shows again', countReturns(item));
      add('trap: whom an item gave way to gives way itself', log.spared);
    }
    // Once everybody has everything, one region's log has all that is left.
    for (const { writes, operations } of ledger.log(first, partition).items.values()) {
      add('trap: a delete meets a write it had not seen', countPairs(writes, isMetDelete));
      add('trap: concurrent writes of one second', countPairs(writes, isOneSecond));
      add('trap: later, higher and neither', countCycles(writes));
      add('trap: a patch moves the number that decides', countPairs(writes, isDecidedAnew));
      add(
        'trap: concurrent updates are replayed',
        countPairs(writes, (one, other) => !!one.update && !!other.update),
      );
      add(
        'trap: an update meets a full write',
        countPairs(writes, (one, other) => !!one.update && other.kind === 'put' && !other.update),
      );
      add('trap: two patches of one array', countPairs(writes, isOneArray));
      add('trap: a conflict is ended, and kept by who does not know', countPairs(operations, isKeptAnyway));
    }
    for (const { operation } of ledger.changes(partition)) {
      if (operation.kind === 'put') kept.add(itemValue(operation.body));
      if (operation.kind === 'refer') add('conflicts that a merge procedure left to people', 1);
    }
  }
  add('longest chain of what is made of conflicts', Math.max(0, ...[...kept].map((one) => one.indexOf('v'))));
  add('trap: If-Match names a write that has lost', countLostMatches(records, ledger));
  add('trap: a write without an answer is repeated under If-Match', countRepeats(records));
  for (const { request, outcome } of records) {
    const isWrite = request.kind !== 'read';
    if (isWrite) add('trap: nobody knows whether a write happened', outcome?.kind === 'unknown' ? 1 : 0);
    const isLost = outcome?.kind === 'ok' && request.value !== undefined && !kept.has(request.value);
    if (isWrite) add('trap: only a lost disk had the write', isLost ? 1 : 0);
  }
  return counts;
}

/** The traps that writes set whose incarnation was deleted before they came. */
function* lateWrites({ entries }: RegionLog): Generator<string> {
  /** By when: the latest time that the log had then. */
  const dead = new Map<Incarnation, number>();
  const newest = new Map<string, Incarnation>();
  let nowMs = 0;
  for (const { changes, time } of entries) {
    nowMs = Math.max(nowMs, unixMs(time));
    for (const { key, operation } of changes) {
      if (operation.kind === 'delete') for (const one of operation.incarnations) dead.set(one, nowMs);
      if (operation.kind !== 'put') continue;
      const endedMs = dead.get(operation.incarnation);
      if (endedMs === undefined) {
        newest.set(key, operation.incarnation);
        continue;
      }
      yield 'trap: a write comes after its item has ended';
      if (nowMs - endedMs > OLD_MS) yield 'trap: an old mark of a delete is needed';
      const successor = newest.get(key) ?? operation.incarnation;
      if (!dead.has(successor)) yield 'trap: a write comes after its item was made anew';
    }
  }
}

/** Refusals of an etag whose write nothing had replaced: a concurrent one had won. */
function countLostMatches(records: readonly OperationRecord[], ledger: Ledger): number {
  return records.filter(({ request, outcome, region, partition, key, tailBefore }) => {
    if (request.ifMatch === undefined || outcome?.kind !== 'refused') return false;
    const log = ledger.log(region, partition);
    const [shown] = log.shown(key, tailBefore, tailBefore);
    const named = dotOfEtag(request.ifMatch);
    if (named.origin === 0) return false;
    const isHere =
      (log.firstCovering(new VersionVector([[named.origin, named.n]])) ?? tailBefore + 1) <= tailBefore;
    return outcome.code === 'PreconditionFailed' && isHere && shown?.context.covers(named) === false;
  }).length;
}

/** Conditional writes of a client that does not know what became of its last one under the same etag. */
function countRepeats(records: readonly OperationRecord[]): number {
  const open = new Set<string>();
  let count = 0;
  for (const { request, outcome, key } of records) {
    if (request.ifMatch === undefined) continue;
    const name = `${request.client} ${key} ${request.ifMatch}`;
    if (open.delete(name)) count += 1;
    if (outcome?.kind === 'unknown') open.add(name);
  }
  return count;
}

/** Versions that were shown, were not, and were shown again. */
function countReturns({ timeline }: ModelItem): number {
  const shown = new Set<string>();
  let count = 0;
  for (const { put } of timeline) {
    // What is merged has the name of its strongest part, which is no return.
    if (put === undefined || put.parts !== undefined) continue;
    const name = nameOf(put.dot);
    if (shown.has(name)) count += 1;
    shown.add(name);
  }
  return count;
}

function countPairs(
  writes: readonly ItemOperation[],
  isTrap: (one: ItemOperation, other: ItemOperation) => boolean,
): number {
  let count = 0;
  for (const [place, one] of writes.entries()) {
    for (const other of writes.slice(Math.max(0, place - NEAR), place)) {
      if (isConcurrent(one, other) && (isTrap(one, other) || isTrap(other, one))) count += 1;
    }
  }
  return count;
}

function isMetDelete(one: ItemOperation, other: ItemOperation): boolean {
  return one.kind === 'delete' && other.kind === 'put' && one.incarnations.includes(other.incarnation);
}

function isOneSecond(one: ItemOperation, other: ItemOperation): boolean {
  const second = ({ time }: ItemOperation) => Math.floor(unixMs(time) / 1_000);
  return one.kind === 'put' && other.kind === 'put' && second(one) === second(other);
}

/** Patches that are merged, one of which sets the number that says which write is the strongest. */
function isDecidedAnew(one: ItemOperation, other: ItemOperation): boolean {
  const edits = editsOfBoth(one, other)?.[0] ?? [];
  return one.kind === 'put' && one.priority !== undefined && edits.some(({ path }) => path[0] === 'priority');
}

/** Elements have no names: of two changes of an array one stays. */
function isOneArray(one: ItemOperation, other: ItemOperation): boolean {
  const [ours, theirs] = editsOfBoth(one, other) ?? [[], []];
  const arrays = ours.filter((edit) => edit.kind === 'set' && Array.isArray(edit.value));
  return arrays.some((array) => theirs.some(({ path }) => String(path) === String(array.path)));
}

/** Undefined unless both are patches of one write, which are merged. */
function editsOfBoth(one: ItemOperation, other: ItemOperation): [Patch['edits'], Patch['edits']] | undefined {
  if (one.kind !== 'put' || other.kind !== 'put') return undefined;
  const [ours, theirs] = [one.patch, other.patch];
  if (ours === undefined || theirs === undefined || !sameDot(ours.base, theirs.base)) return undefined;
  return [ours.edits, theirs.edits];
}

/** Somebody dealt with a conflict; somebody else, who had not heard of that, writes and carries it along. */
function isKeptAnyway(one: ItemOperation, other: ItemOperation): boolean {
  if (one.kind !== 'settle' || other.kind === 'settle' || other.kind === 'refer') return false;
  return other.losers?.some(({ dot }) => one.conflicts.some((ended) => sameDot(ended, dot))) === true;
}

/** A write that lowers the number of one it saw, while a third that neither saw is between them. */
function countCycles(writes: readonly ItemOperation[]): number {
  const puts = writes.filter((one): one is Put => one.kind === 'put' && one.priority !== undefined);
  let count = 0;
  for (const [place, later] of puts.entries()) {
    const near = puts.slice(Math.max(0, place - NEAR), place + NEAR);
    const between = near.filter((one) => isConcurrent(one, later) && number(one) > number(later));
    if (between.length === 0) continue;
    const isTrap = (earlier: Put) =>
      later.context.covers(earlier.dot) &&
      between.some((one) => number(one) < number(earlier) && isConcurrent(one, earlier));
    if (near.some(isTrap)) count += 1;
  }
  return count;
}

function number({ priority = Number.NEGATIVE_INFINITY }: Put): number {
  return priority;
}

function isConcurrent(one: ItemOperation, other: ItemOperation): boolean {
  const isSame = one.dot.origin === other.dot.origin && one.dot.n === other.dot.n;
  return !isSame && !one.context.covers(other.dot) && !other.context.covers(one.dot);
}
