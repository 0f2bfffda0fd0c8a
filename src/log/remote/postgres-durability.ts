/**
 * `majority`: Orrery checks the replication settings. `managed`: the provider guarantees them.
 * `managed-no-fsync`: the provider also keeps commits in storage of its own, so PostgreSQL need not sync.
 */
export type Durability = 'majority' | 'managed' | 'managed-no-fsync';

export interface DurabilitySettings {
  readonly fsync: string;
  readonly commit: string;
  readonly standbys: string;
}

/** A select list that yields DurabilitySettings. */
export const SETTINGS = `current_setting('fsync') AS fsync, current_setting('synchronous_commit') AS commit,
  current_setting('synchronous_standby_names') AS standbys`;

const MEMBERS_MIN = 3;

/** Parses `synchronous_standby_names`: a commit waits for `count` of the standbys with these names. */
export function synchronousStandbys(setting: string): { count: number; names: string[] } {
  const [, count = '1', list = setting] = /^\s*(?:any|first)?\s*(\d+)\s*\((.*)\)\s*$/is.exec(setting) ?? [];
  const names = list.match(/(?:"[^"]*")+|[^\s,]+/g) ?? [];
  return { count: Number(count), names: names.map((name) => name.replaceAll('"', '')) };
}

/** Why a commit under these settings is not on the disks of a majority; undefined if it is. */
export function durabilityProblem(
  settings: DurabilitySettings,
  durability: Durability,
  hostCount: number,
): string | undefined {
  const { fsync, commit, standbys } = settings;
  if (fsync !== 'on' && durability === 'majority') return 'fsync is off';
  if (fsync !== 'on' && durability === 'managed')
    return 'fsync is off; if commits are durable without it, use --log-durability managed-no-fsync';
  if (commit !== 'on' && commit !== 'remote_apply') return `synchronous_commit is ${commit}, not on`;
  if (durability !== 'majority') return undefined;
  const { count, names } = synchronousStandbys(standbys);
  const copies = names.length === 0 ? 1 : 1 + count;
  const members = Math.max(MEMBERS_MIN, hostCount, 1 + names.length);
  if (2 * copies > members) return undefined;
  return `synchronous_standby_names is '${standbys}', which commits on ${copies} of ${members} members`;
}
