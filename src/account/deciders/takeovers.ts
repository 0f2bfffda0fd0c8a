/**
 * A term that ends by force begins a *takeover* in every shard (decision 199). That raises the membership
 * epoch, so a region that knows of it confirms no write to one that does not. No region logs a decided write
 * until the takeover ends.
 *
 * It ends when a majority of the write regions has the same decided writes. Those are inherited. A fence
 * cancels all others, of every origin outside that majority and in every partition, so a transaction is
 * cancelled whole. Every later majority has what was inherited, so a fence never has to move back.
 */
import { type Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Fence } from '../../merge/index.ts';
import { clusterVersionOf } from '../cluster-version.ts';
import { type Decision, step } from '../commands/decision.ts';
import { fencesWithin } from '../commands/fencing.ts';
import type { AccountChange } from '../directory/account-change.ts';
import { familyOf } from '../ranges.ts';
import { isInShard, shardState } from '../shards/shard-state.ts';
import type { AccountState, Fencing, Position } from '../state.ts';
import { isWriteRegion, writeRegions } from '../topology/region-roles.ts';

/** How the takeover ends in one shard. */
export interface Inheritance {
  readonly shard: number;
  /** The origins of the regions that have the same decided writes, and will log no further ones. */
  readonly heirs: readonly Origin[];
  /** Those writes, by container rid and partition id. Absent if the heirs may lack acknowledged ones. */
  readonly decided?: Readonly<Record<string, Position>> | undefined;
}

export type TakeoverCommand =
  /** Edits `AccountState.absent`. Null reinstates a region. */
  | {
      readonly kind: 'setAbsent';
      readonly regions: Readonly<Record<string, 'silent' | 'deposed' | null>>;
    }
  | { readonly kind: 'endTakeover'; readonly epoch: number; readonly shards: readonly Inheritance[] };

type Fields = NonNullable<AccountChange['fields']>;

const TAKEOVER_VERSION = 4;
/** Of two regions, neither can tell that the other has not gone on alone. */
const VOTERS_MIN = 3;

export function majorityOf(regions: number): number {
  return Math.floor(regions / 2) + 1;
}

export function mayDepose(state: AccountState): boolean {
  return state.multipleWriteRegions && clusterVersionOf(state) >= TAKEOVER_VERSION;
}

/** Whether the reply to a decided write waits for a majority of the write regions that serve. */
export function needsMajority(state: AccountState): boolean {
  return mayDepose(state) && state.consistency.level !== 'Strong' && writeRegions(state).length >= VOTERS_MIN;
}

/** The shards in which a takeover runs. */
export function shardsInTakeover({ shards, fencing }: AccountState): number[] {
  const all = shards?.map((record) => record.fencing) ?? [fencing];
  return all.flatMap(({ deposedAt }, shard) => (deposedAt === undefined ? [] : shard));
}

/** Extends a change that deposes a region. With two write regions, no write is marked as decided. */
export function withTakeover(before: AccountState, change: AccountChange): AccountChange {
  if (before.regions.filter(({ name }) => isWriteRegion(before, name)).length < VOTERS_MIN) return change;
  const after = { ...before, ...change.fields };
  const fields = withFencing(after, (fencing) => ({ ...fencing, deposedAt: change.revision }));
  return { ...change, fields: { ...change.fields, ...fields } };
}

export function decideTakeover(state: AccountState, command: TakeoverCommand): Decision<undefined> {
  if (command.kind === 'setAbsent') {
    const absent = absentAfter(state, command.regions);
    return { change: { ...step(state), fields: { absent } }, result: undefined };
  }
  const running = shardsInTakeover(state);
  if (command.epoch !== state.epoch || !command.shards.every(({ shard }) => running.includes(shard)))
    throw new DatabaseError('Conflict', 'The account has changed during the takeover.');
  const fields = withFencing(state, (fencing, shard) => {
    const inheritance = command.shards.find((one) => one.shard === shard);
    return inheritance === undefined ? fencing : ended(shardState(state, shard), inheritance);
  });
  return { change: { ...step(state), fields }, result: undefined };
}

export function absentAfter(
  { absent }: AccountState,
  edits: Extract<TakeoverCommand, { kind: 'setAbsent' }>['regions'],
): NonNullable<AccountState['absent']> {
  const next = new Map(Object.entries(absent ?? {}));
  for (const [name, absence] of Object.entries(edits)) {
    if (absence === null) next.delete(name);
    else if (next.get(name) !== 'deposed') next.set(name, absence);
  }
  return Object.fromEntries(next);
}

/** Replication sessions end with the epoch, so a region learns of the change before any later write. */
function withFencing(state: AccountState, edit: (fencing: Fencing, shard: number) => Fencing): Fields {
  const raised = { epoch: state.epoch + 1, takeoverEpochs: (state.takeoverEpochs ?? 0) + 1 };
  if (state.shards === undefined) return { ...raised, fencing: edit(state.fencing, 0) };
  return {
    ...raised,
    shards: state.shards.map((record, shard) => ({ ...record, fencing: edit(record.fencing, shard) })),
  };
}

function ended(view: AccountState, { heirs, decided }: Inheritance): Fencing {
  const { deposedAt: _, ...fencing } = view.fencing;
  const generation = fencing.generation + 1;
  const all = [...view.regions.map(({ origin }) => origin), ...view.retiredOrigins];
  const others = all.filter((origin) => !heirs.includes(origin));
  const outvoted = { ...fencing.outvoted, ...Object.fromEntries(others.map((one) => [one, generation])) };
  if (decided === undefined || others.length === 0) return { ...fencing, generation, outvoted };
  const fences: Record<number, Fence[]> = {};
  for (const container of Object.values(view.containers)) {
    for (const record of container.partitions.filter((one) => isInShard(view, container, one))) {
      const position = decided[`${container.rid} ${record.id}`];
      if (position === undefined) throw new DatabaseError('Conflict', 'The partitions have changed.');
      const [family, inherited, { range }] = [familyOf(record), new VersionVector(position), record];
      const added = others.map(
        (origin): Fence => ({ origin, range, after: inherited.get(origin), generation, isOfTakeover: true }),
      );
      // An origin that has decided nothing since its last fence needs only the new one.
      const isReplaced = ({ isOfTakeover, origin, after }: Fence): boolean =>
        isOfTakeover === true && others.includes(origin) && after >= inherited.get(origin);
      const kept = fencesWithin(fencing.fences[family] ?? [], range).filter((one) => !isReplaced(one));
      fences[family] = [...(fences[family] ?? []), ...kept, ...added];
    }
  }
  return { ...fencing, generation, outvoted, fences };
}
