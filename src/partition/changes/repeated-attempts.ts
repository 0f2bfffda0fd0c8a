/**
 * Two regions may both execute one retried statement (decision 132). A reader that has received one attempt
 * needs no report of the other, its *second attempt*. Which of the two that is depends on the reader's order.
 *
 * The retry table forgets attempts that every region has, so the feed finds the pair in the log. It leaves a
 * second attempt out only if the reader's copy of the item is sure to come out right; see `verdictOn`.
 *
 * The correction that takes an attempt back is always reported. Until it arrives, a region shows the item
 * with both attempts, and the reader's position does not tell whether some region has reported that version.
 */
import { asBuffer } from '../../base/index.ts';
import { type Dot, sameDot, type VersionVector } from '../../causality/index.ts';
import { type Delete, isFenced, type Put, type StoredPut } from '../../merge/index.ts';
import { withoutSystemProperties } from '../../resource/index.ts';
import { type Change, decodeEntry, type Entry, peekDot, peekEntry } from '../codec/entry.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { isRequestSession } from '../codec/retry-record.ts';
import type { PartitionReader } from '../partition-reader.ts';
import type { ChangesRequest } from './change-scan.ts';
import { isAhead } from './newest-versions.ts';
import { lsnOf, readRetained } from './write-search.ts';

const READ_BYTES = 64 << 10;
/** After a long network partition, each page would otherwise read all that was written here meanwhile. */
const SEARCHED_ENTRIES_MAX = 10_000;

/** What one execution of a retryable statement did to one item. */
export interface LoggedAttempt {
  /** The same for all executions of the statement on this item. */
  readonly name: string;
  readonly key: ItemKey;
  readonly operation: Put | Delete;
  readonly isInsert: boolean;
}

/** An attempt whose origin lacked some of the writes that the reader has received, to any item. */
export interface LateAttempt extends LoggedAttempt {
  /** The writes that the reader has received, up to this one. */
  readonly told: VersionVector;
  /** The item's visible version when the scan reached the attempt. */
  readonly shown: StoredPut | undefined;
}

/** What the feed reports in place of a second attempt. */
export interface Verdict {
  /** The version to echo; undefined if the reader has it, or learns the outcome from another write. */
  readonly echo: StoredPut | undefined;
  /** The reader's version, if the echo differs from it only in its system properties. */
  readonly alike?: Uint8Array;
}

interface Pair {
  readonly first: LoggedAttempt;
  readonly second: LateAttempt;
}

type Request = Pick<ChangesRequest, 'since' | 'turn'>;

/** The entry's attempts, by item. An item that the entry changes twice has none. */
export function attemptsIn({ changes, retry }: Entry): Map<ItemKey, LoggedAttempt> {
  const attempts = new Map<ItemKey, LoggedAttempt>();
  // No region takes a NoSQL batch back, so both of its executions are changes.
  if (retry === undefined || (isRequestSession(retry.session) && retry.writeCount !== 1)) return attempts;
  const changed = new Set<ItemKey>();
  for (const { itemKey: key, operation, statement: own = retry } of changes) {
    if (changed.has(key)) attempts.delete(key);
    else if (operation.kind === 'delete' || (operation.kind === 'put' && operation.isIdle !== true))
      attempts.set(key, {
        name: `${retry.sequence} ${own.statement} ${retry.session} ${key}`,
        key,
        operation,
        isInsert: operation.kind === 'put' && retry.created?.includes(operation.incarnation) === true,
      });
    changed.add(key);
  }
  return attempts;
}

/** The second attempts among those of a page, which come in its order, that the feed leaves out. */
export async function findRepeated(
  partition: PartitionReader,
  attempts: readonly LateAttempt[],
  request: Request,
): Promise<ReadonlyMap<LateAttempt, Verdict>> {
  const verdicts = new Map<LateAttempt, Verdict>();
  if (attempts.length === 0) return verdicts;
  const pairs = await findPairs(partition, attempts, request);
  const alone = await findAlone(partition, pairs, request);
  for (const pair of pairs) {
    const verdict = await verdictOn(partition, pair, alone.has(pair));
    if (verdict !== undefined) verdicts.set(pair.second, verdict);
  }
  return verdicts;
}

/** Undefined if the second attempt must be reported. For `isAlone`, see `findAlone`. */
async function verdictOn(
  partition: PartitionReader,
  pair: Pair,
  isAlone: boolean,
): Promise<Verdict | undefined> {
  const { first, second } = pair;
  const { shown, told } = second;
  const [held, written] = [bodyOf(first), bodyOf(second)];
  // The reader's copy is already what the second attempt would make of it.
  const isHeld = isAlone && haveSameContent(held, written);
  // A put tells nothing about an item that is gone, but a delete may be what has ended it.
  if (shown === undefined) return isHeld || written !== undefined ? { echo: undefined } : undefined;
  if (isAhead(shown, told)) {
    // The first write over a conflict is reported whole (contested-items.ts). Any other may build on the
    // second attempt.
    const isSafe = isHeld || (isConflict(pair) && (await hasSeenBoth(partition, shown.dot, pair)));
    return isSafe ? { echo: undefined } : undefined;
  }
  if (!isAlone || held === undefined || !haveSameContent(held, shown.body)) return { echo: shown };
  return asBuffer(held).equals(shown.body) ? { echo: undefined } : { echo: shown, alike: held };
}

async function findPairs(
  partition: PartitionReader,
  attempts: readonly LateAttempt[],
  request: Request,
): Promise<Pair[]> {
  const byName = Map.groupBy(attempts, ({ name }) => name);
  const pairs = new Map<LateAttempt, Pair>();
  const { told } = attempts.at(-1) as LateAttempt;
  await searchMissed(partition, { attempts, told }, request, (entry) => {
    for (const first of attemptsIn(entry).values()) {
      const { dot, time } = first.operation;
      for (const second of byName.get(first.name) ?? []) {
        // The scan reports neither a write from before the reader's start nor a cancelled one.
        if (time < request.since || isFenced(partition.rollback.fences, first.key, first.operation)) continue;
        if (second.told.covers(dot) && hasMissed(second, dot)) pairs.set(second, { first, second });
      }
    }
  });
  return attempts.flatMap((one) => pairs.get(one) ?? []);
}

/** The pairs whose attempts had both seen every other write of the item that the reader has received. */
async function findAlone(
  partition: PartitionReader,
  pairs: readonly Pair[],
  request: Request,
): Promise<ReadonlySet<Pair>> {
  const alone = new Set(pairs);
  const told = pairs.at(-1)?.second.told;
  if (told === undefined) return alone;
  const byKey = Map.groupBy(pairs, ({ second }) => second.key);
  const note = ({ itemKey, operation: { dot } }: Change) => {
    for (const pair of byKey.get(itemKey) ?? []) {
      const both = [pair.first, pair.second];
      if (!pair.second.told.covers(dot) || both.some(({ operation }) => sameDot(operation.dot, dot)))
        continue;
      if (both.some((one) => hasMissed(one, dot))) alone.delete(pair);
    }
  };
  const attempts = pairs.flatMap(({ first, second }) => [first, second]);
  const isComplete = await searchMissed(partition, { attempts, told }, request, ({ changes }) => {
    for (const change of changes) note(change);
  });
  return isComplete ? alone : new Set();
}

/**
 * Visits the entries of `told` that the origin of some attempt had not seen. False if it has left some out,
 * because they are trimmed or too far apart.
 */
async function searchMissed(
  partition: PartitionReader,
  { attempts, told }: { readonly attempts: readonly LoggedAttempt[]; readonly told: VersionVector },
  { turn }: Request,
  visit: (entry: Entry) => void,
): Promise<boolean> {
  const { base } = partition.history;
  const common = attempts.reduce((vector, { operation }) => vector.meet(operation.context), told);
  const known = common.clone();
  known.join(base.vector);
  let left = told.total() - told.meet(known).total();
  let lsn = Number.POSITIVE_INFINITY;
  for (const [origin, n] of told.entries()) {
    if (n <= known.get(origin)) continue;
    const found = await lsnOf(partition, { origin, n: known.get(origin) + 1 }, base.lsn + 1);
    if (found === undefined) return false;
    lsn = Math.min(lsn, found);
  }
  for (const end = lsn + SEARCHED_ENTRIES_MAX; left > 0 && lsn < end;) {
    const entries = await readRetained(partition, lsn, READ_BYTES);
    if (entries.length === 0) break;
    for (const bytes of entries) {
      const dot = peekDot(bytes);
      if (!told.covers(dot) || known.covers(dot)) continue;
      left -= 1;
      visit(decodeEntry(bytes));
    }
    lsn += entries.length;
    await turn();
  }
  return left === 0 && common.coversAll(base.vector);
}

/** False if the first attempt may have updated an item that was deleted before the second one wrote. */
function isConflict({ first: { operation: own, isInsert }, second: { operation: other } }: Pair): boolean {
  return (
    own.kind === 'delete' || other.kind === 'delete' || isInsert || own.incarnation === other.incarnation
  );
}

async function hasSeenBoth(partition: PartitionReader, dot: Dot, { first, second }: Pair): Promise<boolean> {
  const { base } = partition.history;
  if (base.vector.covers(dot)) return false;
  const lsn = await lsnOf(partition, dot, base.lsn + 1);
  const [bytes] = lsn === undefined ? [] : await readRetained(partition, lsn, 1);
  if (bytes === undefined) return false;
  const { context } = peekEntry(bytes);
  return context.covers(first.operation.dot) && context.covers(second.operation.dot);
}

function hasMissed({ operation }: LoggedAttempt, dot: Dot): boolean {
  return !operation.context.covers(dot) && !sameDot(operation.dot, dot);
}

function bodyOf({ operation }: LoggedAttempt): Uint8Array | undefined {
  return operation.kind === 'put' ? operation.body : undefined;
}

/** Undefined stands for a deleted item. */
function haveSameContent(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return withoutSystemProperties(asBuffer(a)) === withoutSystemProperties(asBuffer(b));
}
