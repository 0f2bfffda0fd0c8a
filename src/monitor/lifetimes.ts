/** When databases and containers began and ended, for the lists of what can be restored. */
import { type AccountChange, type AccountState, dropsBy, isHiddenDatabase } from '../account/index.ts';

export interface Lifetime {
  readonly id: string;
  readonly rid: string;
  /** Undefined for a database. */
  readonly databaseRid?: string | undefined;
  /** Undefined for the NoSQL API. */
  readonly api: string | undefined;
  readonly fromMs: number;
  readonly toMs?: number;
}

/**
 * The lifetimes that the account's state does not tell: a replace has moved `ts`, or the resource has
 * ended.
 */
export type NotedLifetimes = Readonly<Record<string, Lifetime>>;

const ENDED_MAX = 500;

function lifetimeIn({ databases, containers }: AccountState, rid: string): Lifetime | undefined {
  const container = containers[rid];
  const database = databases[container?.databaseRid ?? rid];
  if (database === undefined || isHiddenDatabase(database.rid)) return undefined;
  const id = container?.definition.id ?? database.id;
  return {
    id,
    rid,
    databaseRid: container?.databaseRid,
    api: database.model?.api,
    fromMs: 1000 * (container ?? database).ts,
  };
}

export function lifetimesOf(state: AccountState, noted: NotedLifetimes): Lifetime[] {
  const present = [...Object.keys(state.databases), ...Object.keys(state.containers)]
    .flatMap((rid) => lifetimeIn(state, rid) ?? [])
    .map((one) => ({ ...one, fromMs: noted[one.rid]?.fromMs ?? one.fromMs }));
  return [...Object.values(noted).filter(({ toMs }) => toMs !== undefined), ...present];
}

/** Returns `noted` itself if the change adds nothing. */
export function withChange(
  noted: NotedLifetimes,
  before: AccountState,
  change: AccountChange,
  atMs: number,
): NotedLifetimes {
  const added: Record<string, Lifetime> = {};
  for (const { rid, ts } of [...(change.databases?.put ?? []), ...(change.containers?.put ?? [])]) {
    const old = noted[rid] === undefined ? lifetimeIn(before, rid) : undefined;
    if (old !== undefined && old.fromMs !== 1000 * ts) added[rid] = old;
  }
  for (const rid of [
    ...(change.databases?.removed ?? []),
    ...dropsBy(before, change).map((one) => one.rid),
  ]) {
    const old = lifetimeIn(before, rid);
    if (old !== undefined) added[rid] = { ...old, fromMs: (noted[rid] ?? old).fromMs, toMs: atMs };
  }
  if (Object.keys(added).length === 0) return noted;
  const next = { ...noted, ...added };
  const ended = Object.values(next).filter(({ toMs }) => toMs !== undefined);
  for (const { rid } of ended.sort((a, b) => Number(b.toMs) - Number(a.toMs)).slice(ENDED_MAX))
    delete next[rid];
  return next;
}
