/**
 * Keeps the account's *writer terms* in step with its regions and homes. A term names the region that
 * decides: one for each container with a home, and one for the lightweight transactions on all other tables.
 *
 * A command that changes who should decide also begins the next term, and lists its *predecessors*. The
 * coordinator empties that list once each of them is offline, or knows of the term and has passed on its
 * writes. The list is durable, so a region that restarts needs no other region to know whether it decides.
 *
 * A predecessor that is lost cannot pass on its writes. It is *deposed*, which begins a takeover.
 */
import { isDeepStrictEqual } from 'node:util';
import { own } from '../account-view.ts';
import type { Decision } from '../commands/decision.ts';
import { type AccountChange, type Edits, withEdits } from '../directory/account-change.ts';
import { shardNumbers, shardsOf } from '../shards/shard-state.ts';
import type { AccountState, ContainerRecord, Home, Term } from '../state.ts';
import { findRegion, isWriteRegion, takesWrites } from '../topology/region-roles.ts';
import { serialTermOf } from './decider.ts';
import { Deposals } from './deposals.ts';
import { homeOf, mayHaveHome } from './homes.ts';
import { withTakeover } from './takeovers.ts';

type Deciders = Pick<Term, 'region' | 'standIns' | 'isLast'>;

/** A term that waits for its predecessors. */
export interface PendingTerm {
  readonly term: Term;
  /** The containers that share it; undefined for the term of lightweight transactions. */
  readonly rids?: readonly string[] | undefined;
}

export function pendingTerms(state: AccountState): PendingTerm[] {
  const groups = new Map<string, { term: Term; rids: string[] }>();
  for (const { rid, term } of Object.values(state.containers)) {
    if (term === undefined || term.predecessors.length === 0) continue;
    const key = JSON.stringify(term);
    const group = groups.get(key) ?? { term, rids: [] };
    groups.set(key, group);
    group.rids.push(rid);
  }
  const term = serialTermOf(state);
  return [...(term.predecessors.length > 0 ? [{ term }] : []), ...groups.values()];
}

/** Whether clients can send the container writes with a condition. */
export function hasSerialOperations(record: ContainerRecord): boolean {
  return mayHaveHome(record);
}

/**
 * Extends any decision by the terms that it begins, and by the homes that it forces to move. `isForced`
 * deposes the predecessors of those terms.
 */
export function withTerms(before: AccountState, decision: Decision, isForced = false): Decision {
  const { change } = decision;
  const { revision, fields = {} } = change;
  // The containers of `after` are still those from before: copying their table would slow every command.
  const databases = withEdits(before.databases, change.databases);
  const after = { ...before, ...fields, revision, databases, handover: null };
  const deposals = new Deposals(before, after, isForced);
  const next = change.fields && (nextSerialTerm(before, after) ?? after.serial);
  const serial = next && deposals.mark(before.serial, next, shardNumbers(after));
  const ordered = serial && serial !== after.serial ? { ...change, fields: { ...fields, serial } } : change;
  const whole = withHomeTerms(before, { ...after, ...(serial && { serial }) }, ordered, deposals);
  return { ...decision, change: deposals.hasAny ? withTakeover(before, whole) : whole };
}

/** The serial region follows the first write region. Undefined if its term goes on. */
function nextSerialTerm(before: AccountState, after: AccountState): Term | undefined {
  if (!after.multipleWriteRegions) return undefined;
  const present = serialTermOf(before);
  const deciders = decidersFor(after, undefined, shardNumbers(after), present);
  if (deciders === undefined) return undefined;
  const fresh = { ...deciders, revision: after.revision, predecessors: [] };
  // A change to several write regions drains the old one, and ends any term from before.
  if (!before.multipleWriteRegions) return fresh;
  if (isSame(present, deciders) && isSame(serialTermOf(after), deciders)) return undefined;
  // A region sees a table that is created later only after it has seen this change.
  const needsDrain = Object.values(before.containers).some(hasSerialOperations);
  return needsDrain ? succeeding(formerDeciders(present), deciders, after.revision) : fresh;
}

function withHomeTerms(
  before: AccountState,
  given: AccountState,
  change: AccountChange,
  deposals: Deposals,
): AccountChange {
  const isWide =
    given.regions !== before.regions ||
    given.shards !== before.shards ||
    given.absent !== before.absent ||
    change.databases?.put?.some(({ rid, home }) => home !== before.databases[rid]?.home) === true;
  const moved = isWide ? changed(Object.values(given.databases), (one) => rehomed(before, given, one)) : [];
  const after = { ...given, databases: withEdits(given.databases, { put: moved }) };
  const affected = isWide
    ? Object.values(withEdits(before.containers, change.containers))
    : (change.containers?.put ?? []);
  const containers = changed(affected, (one) => {
    const record = rehomed(before, after, one);
    const term = nextHomeTerm(before, after, record);
    return withTerm(record, term && deposals.mark(record.term, term, shardsOf(record)));
  });
  return {
    ...change,
    ...(moved.length > 0 && { databases: alsoPutting(change.databases, moved) }),
    ...(containers.length > 0 && { containers: alsoPutting(change.containers, containers) }),
  };
}

export function withTerm(record: ContainerRecord, term: Term | undefined): ContainerRecord {
  if (term === record.term) return record;
  const { term: _, ...rest } = record;
  return term === undefined ? rest : { ...rest, term };
}

/**
 * Moves a home by failover priority once its region is removed, offline or a read region. While such a change
 * can still be cancelled, only the term moves.
 */
function rehomed<T extends { readonly home?: Home }>(
  before: AccountState,
  after: AccountState,
  record: T,
): T {
  const { home } = record;
  if (typeof home !== 'string') return record;
  const isFit = (state: AccountState) =>
    isWriteRegion(state, home) && findRegion(state, home)?.phase !== 'offline';
  const isDeposed = after.multipleWriteRegions && isFit(before) && !isFit(after);
  if (!isDeposed && findRegion(after, home) !== undefined) return record;
  return { ...record, home: decidersFor(after, undefined, [], undefined)?.region ?? home };
}

function nextHomeTerm(before: AccountState, after: AccountState, record: ContainerRecord): Term | undefined {
  const { term } = record;
  const home = homeOf(after, record);
  if (home === undefined && (term === undefined || term.isFirst)) return undefined;
  if (!after.multipleWriteRegions || !mayHaveHome(record)) return undefined;
  // When a table loses its home, the serial region takes over its lightweight transactions.
  const heir = hasSerialOperations(record) ? undefined : term?.region;
  const found = decidersFor(after, home ?? heir, shardsOf(record), term);
  if (found === undefined) return term;
  const deciders: Deciders = home === undefined ? { ...found, isLast: true } : found;
  const { revision } = after;
  if (term !== undefined && isSame(term, deciders)) return term;
  // No region has written to a new container, and a change to several write regions drains the old one.
  if (!before.multipleWriteRegions || !Object.hasOwn(before.containers, record.rid))
    return { ...deciders, revision, predecessors: [] };
  const next = succeeding(term ? formerDeciders(term) : allWriters(before, record), deciders, revision);
  const isFirst = (term === undefined || term.isFirst) && next.predecessors.length > 0;
  return isFirst ? { ...next, isFirst } : next;
}

/**
 * `wanted` while it takes writes, and otherwise the first write region; likewise for each of `shards`. Passes
 * over the absent regions, unless one is only silent and has the `present` term.
 */
function decidersFor(
  state: AccountState,
  wanted: string | undefined,
  shards: readonly number[],
  present: Term | undefined,
): Deciders | undefined {
  const isFit = (name: string): boolean => {
    const absence = own(state.absent ?? {}, name);
    return (
      absence === undefined ||
      (absence === 'silent' && present !== undefined && regionsOf(present).includes(name))
    );
  };
  const all = state.regions.filter(({ name }) => takesWrites(state, name));
  const writers = [...all.filter(({ name }) => isFit(name)), ...all.filter(({ name }) => !isFit(name))];
  const chosen = writers.find(({ name }) => name === wanted && isFit(name)) ?? writers[0];
  if (chosen === undefined) return undefined;
  const standIns = shards.flatMap((shard) => {
    const phases = state.shards?.[shard]?.phases ?? {};
    const standIn = phases[chosen.origin] && writers.find(({ origin }) => phases[origin] === undefined);
    return standIn ? [[shard, standIn.name] as const] : [];
  });
  return { region: chosen.name, ...(standIns.length > 0 && { standIns: Object.fromEntries(standIns) }) };
}

function succeeding(former: readonly string[], deciders: Deciders, revision: number): Term {
  const isOwnSuccessor = new Set([...former, ...regionsOf(deciders)]).size === 1 && !deciders.isLast;
  return { ...deciders, revision, predecessors: isOwnSuccessor ? [] : [...new Set(former)] };
}

/** The regions that have decided last. Those of a pending term have never begun. */
function formerDeciders(term: Term): readonly string[] {
  return term.predecessors.length > 0 ? term.predecessors : regionsOf(term);
}

function allWriters(state: AccountState, record: ContainerRecord): string[] {
  const writers = state.regions.map(({ name }) => name).filter((name) => isWriteRegion(state, name));
  return hasSerialOperations(record) ? [...writers, ...serialTermOf(state).predecessors] : writers;
}

function regionsOf({ region, standIns = {} }: Deciders): string[] {
  return [region, ...Object.values(standIns)];
}

function isSame(one: Deciders, other: Deciders): boolean {
  return (
    one.region === other.region &&
    one.isLast === other.isLast &&
    isDeepStrictEqual(one.standIns, other.standIns)
  );
}

/** The results of `edit` that differ from its argument. */
function changed<T>(records: readonly T[], edit: (record: T) => T): T[] {
  return records.map(edit).filter((record, at) => record !== records[at]);
}

function alsoPutting<T extends { readonly rid: string }>(
  edits: Edits<T> | undefined,
  records: T[],
): Edits<T> {
  const byRid = new Map([...(edits?.put ?? []), ...records].map((record) => [record.rid, record]));
  return { ...edits, put: [...byRid.values()] };
}
