/**
 * The change feed's all-versions-and-deletes mode: each write as its origin made it, in the order of this
 * region's log.
 *
 * A write that was concurrent with others may already have lost when it arrived here. A reader that takes an
 * item's last change as its current state would then be wrong, so the feed follows such a write with an
 * *echo*: the item's visible version, reported again.
 *
 * Each page scans the log, collects what to report (`Told`), and then looks back in the log for four things:
 * each item's previous version; deletes that the reader already has and that a late write must not seem to
 * undo (`Doubt`); updates that overwrote a concurrent write, which must be reported whole
 * (crossed-updates.ts); and retried statements of which the reader already has an attempt
 * (repeated-attempts.ts). The log's *log base* is the checkpoint up to which it is trimmed.
 */

import { type Dot, type HybridTime, sameDot, tickOf, type VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Lsn } from '../../log/index.ts';
import {
  EMPTY_ITEM,
  type Incarnation,
  type ItemOperation,
  isFenced,
  registerOf,
  type StoredPut,
} from '../../merge/index.ts';
import { assignedPaths } from '../../resource/index.ts';
import type { Store } from '../../store/index.ts';
import { type Change, decodeEntry, type Entry, type EntryHead, peekDot } from '../codec/entry.ts';
import { candidateOf, type HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { isWholeKey } from '../codec/key-deletion-record.ts';
import { holds } from '../history/split-lineage.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { isWholeItem, needsWholeReport } from '../state/contested-items.ts';
import { type ChangeScan, type ChangesRequest, type Scanned, scanChanges } from './change-scan.ts';
import { findCrossed, type LateUpdate } from './crossed-updates.ts';
import { glance, isAhead } from './newest-versions.ts';
import {
  attemptsIn,
  findRepeated,
  type LateAttempt,
  type LoggedAttempt,
  type Verdict,
} from './repeated-attempts.ts';
import { stepsOf } from './transaction-steps.ts';
import { lsnOf, readRetained } from './write-search.ts';

/** One version of an item, or its deletion. */
export interface ItemVersion {
  readonly kind: 'create' | 'replace' | 'delete';
  readonly key: ItemKey;
  /** The entry's LSN in this region. It is the same for all items of a transaction. */
  readonly lsn: Lsn;
  /** The entry's dot. */
  readonly dot: Dot;
  readonly time: HybridTime;
  /** When the entry reported this version; see `tickOf`. For an echo it is later than `time`. */
  readonly tick: HybridTime;
  /** The item's text; undefined for a deletion. */
  readonly body: Uint8Array | undefined;
  /** Whether the deletion is an expiry. */
  readonly isExpired: boolean;
  /** Set for a partial update. */
  readonly isPatch?: true;
  /** With `withPrevious`, for a partial update: the paths that it assigned; none if it was written whole. */
  readonly assigned?: readonly (readonly string[])[] | undefined;
  /** With `withPrevious`, for a write of a joint commit: its retry record. */
  readonly commit?: Entry['retry'];
  /** `part`: its transaction spans partitions. `statement`: its entry is no transaction. */
  readonly sharing?: 'part' | 'statement';
  /**
   * The previous version; undefined for a new item, or if unknown. See `withPrevious` for its text. A trimmed
   * version has an LSN only if a single origin wrote all the trimmed entries.
   */
  readonly previous: { readonly lsn: Lsn | undefined; readonly body: Uint8Array | undefined } | undefined;
}

export interface ItemVersions extends Scanned {
  readonly versions: readonly ItemVersion[];
  /** The total size of the versions' texts. */
  readonly bytes: number;
}

/** Bytes per read while searching the log. */
const READ_BYTES = 64 << 10;

interface Told extends Omit<ItemVersion, 'previous'> {
  readonly replaced: Dot | undefined;
  readonly doubt?: Doubt | undefined;
  /** Set in place of `replaced` if the same transaction wrote the previous version. */
  readonly previous?: ItemVersion['previous'];
  /** Marks an echo: the item's visible version after the entry, and not one of the entry's writes. */
  readonly isEcho?: true;
  /** Set in a write that may be a second attempt, and in its echo. */
  readonly attempt?: LateAttempt | undefined;
}

/**
 * A write to an incarnation that no longer exists. The reader may already have received a delete that was
 * concurrent with the write, and must then get the delete again, or the `successor`.
 */
interface Doubt {
  readonly key: ItemKey;
  readonly incarnation: Incarnation;
  /** The write's causal context. */
  readonly context: VersionVector;
  /** The writes that the reader has received, up to this one. */
  readonly told: VersionVector;
  /**
   * The visible version of a new incarnation, if it is ahead of the reader. It is echoed early, because its
   * writers may have met no conflict, and their updates would then apply to the text of the dead write.
   */
  readonly successor: StoredPut | undefined;
}

/** Reads a page of all the versions that the reader has not seen. Resolves once they are durable here. */
export async function readVersions(
  partition: PartitionReader,
  store: Pick<Store, 'get'>,
  request: ChangesRequest,
): Promise<ItemVersions> {
  const scan = new AllVersions(partition, store, request);
  const scanned = await scanChanges(partition, request, scan);
  const doubts = scan.told.flatMap(({ doubt }) => doubt ?? []);
  const ended = await findEnded(partition, doubts, request.turn);
  const crossed = new Set((await findCrossed(partition, scan.late, request.turn)).map(writeName));
  const attempts = scan.told.flatMap(({ attempt, isEcho }) => (attempt && !isEcho ? attempt : []));
  const repeated = await findRepeated(partition, attempts, request);
  const versions: ItemVersion[] = [];
  for (const { replaced, doubt, previous, isEcho, attempt, ...version } of scan.told) {
    const { isPatch, assigned, ...whole } = version;
    const verdict = attempt && repeated.get(attempt);
    if (verdict === undefined)
      versions.push({
        ...(crossed.size > 0 && crossed.has(writeName(version)) ? whole : version),
        previous: previous ?? (replaced && (await scan.previousOf(version, replaced))),
      });
    else if (!isEcho) versions.push(...echoOf(whole, verdict));
    if (doubt !== undefined && ended.has(doubt))
      versions.push(...(doubt.successor ? echoOf(whole, { echo: doubt.successor }) : [endOf(version)]));
    await request.turn();
  }
  return { ...scanned, versions, bytes: scan.bytes };
}

class AllVersions implements ChangeScan {
  readonly told: Told[] = [];
  readonly late: LateUpdate[] = [];
  bytes = 0;
  basedOn: Lsn = 0;
  readonly #partition: PartitionReader;
  readonly #store: Pick<Store, 'get'>;
  readonly #request: ChangesRequest;
  /** The LSNs of the writes that this scan has passed or looked up, by dot. */
  readonly #lsns = new Map<string, Lsn>();
  readonly #bodies = new Map<Lsn, ReadonlyMap<ItemKey, Uint8Array>>();

  constructor(partition: PartitionReader, store: Pick<Store, 'get'>, request: ChangesRequest) {
    this.#partition = partition;
    this.#store = store;
    this.#request = request;
  }

  get isFull(): boolean {
    const { itemCountMax, bytesMax } = this.#request;
    return this.told.length >= itemCountMax || this.bytes >= bytesMax;
  }

  async takeTrimmed(): Promise<never> {
    throw new DatabaseError(
      'BadRequest',
      'You must read the change feed from within the retention period. Older versions are no longer kept.',
    );
  }

  take(bytes: Uint8Array, { dot, context }: EntryHead, lsn: Lsn): number {
    this.#lsns.set(nameOf(dot), lsn);
    const entry = decodeEntry(bytes);
    const { changes, replaced } = entry;
    const start = this.told.length;
    const isLate = context.total() < this.#request.seen.total() - 1;
    const attempts = isLate ? attemptsIn(entry) : undefined;
    for (const [place, { itemKey, operation }] of changes.entries()) {
      if (operation.kind === 'refer' || isWholeKey(itemKey) || !holds(this.#request.range, itemKey)) continue;
      if (operation.time < this.#request.since) continue;
      if (isFenced(this.#partition.rollback.fences, itemKey, operation)) continue;
      const item = glance(this.#partition, this.#store, itemKey);
      this.basedOn = Math.max(this.basedOn, item?.lsn ?? 0);
      const shown = candidateOf(item);
      const tick = tickOf(operation.time, place);
      const attempt = this.#ifContested(attempts?.get(itemKey), item);
      if (operation.kind !== 'settle' && !isSilent(operation)) {
        const isNew = replaced !== undefined && replaced[place] === undefined;
        const doubt = doubtIn({ itemKey, operation }, shown, this.#request.seen);
        const told = toldOf(operation, isNew);
        this.#noteIfLate(itemKey, operation);
        const edits = this.#request.withPrevious && told.isPatch && editsIn(operation);
        this.#report({
          ...told,
          ...edits,
          key: itemKey,
          lsn,
          dot,
          tick,
          replaced: replaced?.[place],
          doubt,
          attempt,
        });
      }
      if (operation.kind === 'settle' && item?.visible === undefined) {
        // The item has lost a unique value, or its last version was settled as a conflict.
        const last = replaced?.[place];
        const end = { kind: 'delete', time: operation.time, body: undefined, isExpired: false } as const;
        const previous = shown && { lsn: undefined, body: shown.body };
        if (last !== undefined)
          this.#report({ ...end, key: itemKey, lsn, dot, tick, replaced: last, previous });
        continue;
      }
      if (shown === undefined || isAhead(shown, this.#request.seen) || isMadeBy(shown, operation)) continue;
      // Other writes determine the visible version, so it is echoed.
      const { time, body } = shown;
      this.#report({
        kind: 'replace',
        time,
        body,
        isExpired: false,
        key: itemKey,
        lsn,
        dot,
        tick,
        replaced: undefined,
        isEcho: true,
        attempt,
      });
    }
    if (entry.joint !== undefined && this.#request.withPrevious) this.#reportSteps(entry, lsn, start);
    const sharing = this.#request.withPrevious ? sharingOf(entry) : undefined;
    if (sharing !== undefined) for (const one of this.told.splice(start)) this.told.push({ ...one, sharing });
    return changes.length;
  }

  /**
   * Replaces a joint commit's reported changes, from `start` on, by its steps, each tagged with the commit.
   */
  #reportSteps(entry: Entry, lsn: Lsn, start: number): void {
    const { range, since } = this.#request;
    const { operation } = entry.changes[0] as Change;
    const { dot, time } = operation;
    const told = this.told.splice(start);
    const own = told.filter(({ isEcho }) => !isEcho);
    const first = new Map(own.toReversed().map((one) => [one.key, one]));
    const last = new Map(own.map((one) => [one.key, one]));
    const steps = stepsOf(entry);
    // Statements with retry records of their own share the entry, but are no transaction.
    const commit = entry.changes.some(({ statement }) => statement !== undefined) ? undefined : entry.retry;
    const stepped = new Set(steps.map(({ key }) => key));
    for (const one of own) if (!stepped.has(one.key)) this.told.push({ ...one, commit });
    const rewritten = new Set(steps.flatMap(({ key, isPatch }) => (isPatch ? [] : key)));
    for (const { key, kind, isPatch, assigned, body, earlier, isLast } of steps) {
      if (!holds(range, key) || time < since) continue;
      if (isFenced(this.#partition.rollback.fences, key, operation)) continue;
      if (!isLast) this.bytes += body?.length ?? 0;
      // If the entry reports the item whole, one of its steps must too; see contested-items.ts.
      const isWhole = earlier === undefined && !rewritten.has(key) && !last.get(key)?.isPatch;
      this.told.push({
        kind,
        key,
        lsn,
        dot,
        time,
        tick: time,
        body,
        commit,
        isExpired: false,
        ...(isPatch && !isWhole && { isPatch, assigned }),
        replaced: earlier === undefined ? first.get(key)?.replaced : undefined,
        previous: earlier?.body && { lsn, body: earlier.body },
        doubt: isLast ? last.get(key)?.doubt : undefined,
        attempt: isLast && earlier === undefined ? last.get(key)?.attempt : undefined,
      });
    }
    for (const one of told) if (one.isEcho) this.told.push(one);
  }

  /** Spares most late writes a search: one that is visible and has met no other is the only attempt. */
  #ifContested(attempt: LoggedAttempt | undefined, item: HeldItem | undefined): LateAttempt | undefined {
    if (attempt === undefined) return undefined;
    const shown = candidateOf(item);
    if (item && shown && isMadeBy(shown, attempt.operation) && !needsWholeReport(item.state))
      return undefined;
    return { ...attempt, shown, told: this.#request.seen.clone() };
  }

  #noteIfLate(key: ItemKey, operation: ItemOperation): void {
    const { seen, withPrevious } = this.#request;
    const { dot, context } = operation;
    // Patches that are kept as conflicts do not always merge, so one can overwrite a concurrent write too.
    const mayOverwrite =
      operation.kind === 'put' && (operation.isUpdate || (operation.patch && operation.keeps));
    if (withPrevious && mayOverwrite && context.total() < seen.total() - 1)
      this.late.push({ key, dot, context, told: seen.clone() });
  }

  #report(told: Told): void {
    this.told.push(told);
    this.bytes += told.body?.length ?? 0;
  }

  async previousOf({ kind, key }: Omit<Told, 'replaced'>, replaced: Dot): Promise<ItemVersion['previous']> {
    const { history } = this.#partition;
    const { base } = history;
    const needsBody = kind === 'delete' || this.#request.withPrevious;
    if (base.vector.covers(replaced)) {
      const body = needsBody ? candidateOf(await history.baseItem(key))?.body : undefined;
      return { lsn: base.vector.get(replaced.origin) === base.lsn ? replaced.n : undefined, body };
    }
    const lsn = this.#lsns.get(nameOf(replaced)) ?? (await lsnOf(this.#partition, replaced, base.lsn + 1));
    if (lsn === undefined) return undefined;
    this.#lsns.set(nameOf(replaced), lsn);
    return { lsn, body: needsBody ? (await this.#bodiesAt(lsn)).get(key) : undefined };
  }

  /** The texts that an entry has put. A transaction's entry can have the previous versions of many items. */
  async #bodiesAt(lsn: Lsn): Promise<ReadonlyMap<ItemKey, Uint8Array>> {
    const known = this.#bodies.get(lsn);
    if (known !== undefined) return known;
    const [bytes] = await readRetained(this.#partition, lsn, 1);
    const bodies = new Map<ItemKey, Uint8Array>();
    for (const { itemKey, operation } of bytes === undefined ? [] : decodeEntry(bytes).changes)
      if (operation.kind === 'put') bodies.set(itemKey, operation.body);
    // The page's versions are views of these entries, so keeping them takes no further memory for the texts.
    this.#bodies.set(lsn, bodies);
    return bodies;
  }
}

/**
 * The doubts for which the reader has already received a delete that is concurrent with the write. One search
 * serves the whole page: after a network partition, each would scan everything written here in the meantime.
 */
async function findEnded(
  partition: PartitionReader,
  doubts: readonly Doubt[],
  turn: ChangesRequest['turn'],
): Promise<ReadonlySet<Doubt>> {
  const ended = new Set<Doubt>();
  // The reader's vector only grows along a page, so the last one covers the others.
  const told = doubts.at(-1)?.told;
  if (told === undefined) return ended;
  const byKey = new Map<ItemKey, Doubt[]>();
  let lsn = told.total();
  for (const doubt of doubts) {
    const others = byKey.get(doubt.key);
    if (others === undefined) byKey.set(doubt.key, [doubt]);
    else others.push(doubt);
    lsn = Math.min(lsn, Math.max(partition.history.base.lsn, partition.coveredLsn(doubt.context)));
    if (await wasEndedInBase(partition, doubt)) ended.add(doubt);
  }
  for (let left = told.total() - lsn; left > 0 && ended.size < doubts.length;) {
    const entries = await readRetained(partition, lsn + 1, READ_BYTES);
    if (entries.length === 0) break;
    for (const bytes of entries) {
      if (!told.covers(peekDot(bytes))) continue;
      left -= 1;
      for (const { itemKey, operation } of decodeEntry(bytes).changes) {
        if (operation.kind !== 'delete' || isFenced(partition.rollback.fences, itemKey, operation)) continue;
        for (const doubt of byKey.get(itemKey) ?? []) if (ends(operation, doubt)) ended.add(doubt);
      }
    }
    lsn += entries.length;
    await turn();
  }
  return ended;
}

/** Whether a trimmed delete ended the item. The checkpoint has its tombstone, since the write came later. */
async function wasEndedInBase(
  { history }: PartitionReader,
  { key, incarnation, context, told }: Doubt,
): Promise<boolean> {
  if (context.coversAll(history.base.vector)) return false;
  const { tombstones } = registerOf((await history.baseItem(key))?.state ?? EMPTY_ITEM);
  const tombstone = tombstones.find((one) => one.incarnation === incarnation);
  return tombstone?.deletes.some((dot) => told.covers(dot) && !context.covers(dot)) === true;
}

function ends(
  { dot, incarnations }: Extract<ItemOperation, { kind: 'delete' }>,
  { incarnation, context, told }: Doubt,
): boolean {
  return told.covers(dot) && !context.covers(dot) && incarnations.includes(incarnation);
}

/** The fields of the feed record for an operation. */
function toldOf(
  operation: ItemOperation,
  isNew: boolean,
): Pick<Told, 'kind' | 'time' | 'body' | 'isExpired' | 'isPatch'> {
  const { time } = operation;
  if (operation.kind !== 'put')
    return { kind: 'delete', time, body: undefined, isExpired: operation.kind === 'expire' };
  return {
    kind: isNew ? 'create' : 'replace',
    time,
    body: operation.body,
    isExpired: false,
    ...((operation.update
      ? !isWholeItem(operation.update.assigned)
      : (operation.patch && !operation.isReplacement) || operation.isUpdate || operation.assigned) && {
      isPatch: true,
    }),
  };
}

/** An idle update is no new version. After a conflict it is reported whole, in place of an echo. */
function isSilent(operation: ItemOperation): boolean {
  return operation.kind === 'put' && operation.isIdle === true && operation.update?.assigned.length === 0;
}

function editsIn(operation: ItemOperation): Pick<Told, 'assigned'> {
  if (operation.kind !== 'put') return { assigned: [] };
  return {
    assigned: operation.update?.assigned ?? operation.assigned ?? assignedPaths(operation.patch?.edits),
  };
}

/**
 * The echo, if any, at the place of a write. One that changes only system properties is a patch that assigned
 * nothing: NoSQL readers need its etag, and change streams have no event for it.
 */
function echoOf(write: Omit<ItemVersion, 'previous'>, { echo, alike }: Verdict): ItemVersion[] {
  if (echo === undefined) return [];
  const { commit: _, ...place } = write;
  const version = { ...place, kind: 'replace', time: echo.time, body: echo.body } as const;
  if (alike === undefined) return [{ ...version, previous: undefined }];
  return [{ ...version, isPatch: true, assigned: [], previous: { lsn: undefined, body: alike } }];
}

function endOf(version: Omit<ItemVersion, 'previous'>): ItemVersion {
  const { lsn, body } = version;
  return { ...version, kind: 'delete', body: undefined, previous: { lsn, body } };
}

/**
 * `seen` is the reader's vector, this operation included. Undefined if the write's origin had seen all of it.
 */
function doubtIn(
  { itemKey: key, operation }: Change,
  shown: StoredPut | undefined,
  seen: VersionVector,
): Doubt | undefined {
  if (operation.kind !== 'put' || operation.context.total() >= seen.total() - 1) return undefined;
  const { incarnation, context } = operation;
  if (shown !== undefined && (shown.incarnation === incarnation || !isAhead(shown, seen))) return undefined;
  return { key, incarnation, context, told: seen.clone(), successor: shown };
}

/** Whether this version is exactly what the operation wrote, and not a merge with other writes. */
function isMadeBy({ dot, patch }: StoredPut, operation: ItemOperation): boolean {
  return patch?.merged === undefined && sameDot(dot, operation.dot);
}

function sharingOf({ changes, joint, twoPhase }: Entry): ItemVersion['sharing'] {
  if (changes.some(({ statement }) => statement !== undefined)) return 'statement';
  return twoPhase !== undefined || (joint?.parts.length ?? 0) > 1 ? 'part' : undefined;
}

function writeName({ key, dot }: Pick<ItemVersion, 'key' | 'dot'>): string {
  return `${nameOf(dot)} ${key}`;
}

function nameOf({ origin, n }: Dot): string {
  return `${origin}.${n}`;
}
