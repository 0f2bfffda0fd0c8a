/** What the loss of a region means for homes. These functions also take a shard's view of the account. */
import type { NamedHome } from '../failover-report.ts';
import { shardsOf } from '../shards/shard-state.ts';
import type { AccountState, ContainerRecord } from '../state.ts';
import { regionOfTerm, serialTermOf } from './decider.ts';
import { namedHomes } from './homes.ts';
import { hasSerialOperations } from './terms.ts';

/** The regions without which some container with a home takes no writes. */
export function regionsWithHomes(state: AccountState): Set<string> {
  return new Set(Object.values(state.containers).flatMap((record) => neededRegions(state, record)));
}

/** The regions without which some decided write fails. */
export function decidingRegions(state: AccountState): Set<string> {
  const serial = Object.values(state.containers).filter((one) => !one.term && hasSerialOperations(one));
  const term = serialTermOf(state);
  const needed = serial.flatMap((record) => neededRegions(state, { ...record, term }));
  return new Set([...regionsWithHomes(state), ...needed]);
}

/** The homes that depended on `lost` before it went, each with the region that decides now. */
export function movedHomes(before: AccountState, after: AccountState, lost: string): NamedHome[] {
  const nameOf = ({ database, container }: NamedHome) => JSON.stringify([database, container]);
  const held = new Set(
    namedHomes(before)
      .filter(({ region }) => region === lost)
      .map(nameOf),
  );
  const moved = namedHomes(after).filter((home) => home.region !== lost && held.has(nameOf(home)));
  for (const { rid, databaseRid, definition, home, term } of Object.values(after.containers)) {
    if (term === undefined || !neededRegions(before, before.containers[rid]).includes(lost)) continue;
    const { id: database = '', home: inherited } = after.databases[databaseRid] ?? {};
    const isOwn = home !== undefined || inherited === undefined;
    moved.push({
      database,
      ...(isOwn && { container: definition.id }),
      region: regionOfTerm(term, after.shard),
    });
  }
  return [...new Map(moved.map((home) => [nameOf(home), home])).values()];
}

function neededRegions({ shard }: AccountState, record: ContainerRecord | undefined): string[] {
  if (record?.term === undefined) return [];
  const { term } = record;
  const shards = shardsOf(record).filter((one) => shard === undefined || one === shard);
  const awaited = term.predecessors.filter((name) => !term.deposed?.includes(name));
  return shards.flatMap((one) => [regionOfTerm(term, one), ...awaited]);
}
