/**
 * The one answer to "which region decides this write?" (decision 198). In order of precedence, it is the
 * container's home, the serial region for a lightweight transaction, or the client's own write region.
 */
import type { EffectivePartitionKey } from '../../resource/index.ts';
import { regionServing, shardOf } from '../shards/shard-state.ts';
import type { AccountState, ContainerRecord, DatabaseRecord, Term } from '../state.ts';
import { writeRegionFor, writeRegions } from '../topology/region-roles.ts';

interface Write {
  /** The region that the client has reached. */
  readonly region: string;
  readonly container?: ContainerRecord | undefined;
  /** In place of a container that the write is going to create. */
  readonly database?: DatabaseRecord | undefined;
  /** Either tells the write's shard. A shard's view of the account needs neither. */
  readonly key?: EffectivePartitionKey | undefined;
  readonly shard?: number | undefined;
  /** A lightweight transaction, or a read that must be ordered with them. */
  readonly isSerial?: boolean | undefined;
  /** The client's protocol lets a read region pass the write on. */
  readonly isForwardable?: boolean | undefined;
}

export interface Decider {
  readonly kind: 'home' | 'serial' | 'writer';
  readonly region: string;
  /** During a handover, the regions that must be drained first. No region decides until there are none. */
  readonly awaited: readonly string[];
}

const NONE: readonly string[] = [];

/** Does not check that the client's region takes writes. */
export function deciderOf(state: AccountState, write: Write): Decider {
  const { container, isSerial, isForwardable } = write;
  const shard = write.shard ?? state.shard ?? shardOfKey(state, write);
  const term = container?.term ?? (isSerial && state.multipleWriteRegions ? serialTermOf(state) : undefined);
  if (term !== undefined) {
    const kind = container?.term === undefined ? 'serial' : 'home';
    return { kind, region: regionOfTerm(term, shard), awaited: term.predecessors };
  }
  const home = state.multipleWriteRegions ? write.database?.home : undefined;
  if (typeof home === 'string') return { kind: 'home', region: standingFor(state, home), awaited: NONE };
  const own = isForwardable ? writeRegionFor(state, write.region) : write.region;
  const writer = isSerial ? serialTermOf(state).region : own;
  const region = shard === undefined || !state.shards ? writer : regionServing(state, shard, writer);
  return { kind: isSerial ? 'serial' : 'writer', region, awaited: NONE };
}

/** The region in which the term of a new container begins. */
function standingFor(state: AccountState, home: string): string {
  const { absent = {} } = state;
  if (!Object.hasOwn(absent, home)) return home;
  return writeRegions(state).find(({ name }) => !Object.hasOwn(absent, name))?.name ?? home;
}

export function regionOfTerm({ region, standIns }: Term, shard: number | undefined): string {
  return shard === undefined ? region : (standIns?.[shard] ?? region);
}

/** The term of the region that orders lightweight transactions on tables without a home. */
export function serialTermOf({ multipleWriteRegions, regions, serial }: AccountState): Term {
  if (multipleWriteRegions && serial !== undefined) return serial;
  const first = multipleWriteRegions
    ? regions.reduce((oldest, one) => (one.origin < oldest.origin ? one : oldest))
    : regions[0];
  return { region: first?.name ?? '', revision: 0, predecessors: NONE };
}

function shardOfKey({ shards }: AccountState, { container, key }: Write): number | undefined {
  if (shards === undefined || container === undefined || key === undefined) return undefined;
  const partition = container.partitions.find(({ range }) => key < range.max);
  return partition && shardOf(container, partition);
}
