/**
 * Trims that leave a region behind (decision 142). Two checkpoints cannot be merged, so two regions must
 * never each trim writes that the other lacks. A region announces such a trim here first, and must hold all
 * writes that the others have announced. So the last region to announce can pull from every log, and seed the
 * rest.
 *
 * To *trim* is to delete a log's entries up to a checkpoint, its `base`. A region that lacks those entries
 * can then catch up only by replacing its data with that checkpoint (*seeding*).
 */
import { type Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { AccountState, AnnouncedTrim, PartitionRecord } from '../state.ts';
import { type Decision, find, step } from './decision.ts';

type Entries = AnnouncedTrim['base'];

export type TrimCommand = {
  readonly containerRid: string;
  readonly partition: PartitionNumber;
  readonly origin: Origin;
  readonly base: Entries;
} & (
  | {
      /** Adds `base` to the region's announcement. */
      readonly kind: 'announceTrim';
      /** The region's durable writes. */
      readonly holds: Entries;
    }
  | {
      /** Lowers the announcement of this revision to `base`; an empty `base` deletes it. */
      readonly kind: 'retractTrim';
      readonly revision: number;
    }
);

/** The other regions that have announced to trim writes which are not in `holds`. */
export function regionsTrimmedPast(
  { regions }: AccountState,
  { trims = [] }: PartitionRecord,
  self: Origin,
  holds: VersionVector,
): string[] {
  return trims
    .filter(({ region }) => regions.some(({ name, origin }) => name === region && origin !== self))
    .filter(({ base }) => !holds.coversAll(new VersionVector(base)))
    .map(({ region }) => region);
}

/** @throws DatabaseError `Conflict` when the region must keep its log, `NotFound` for a deleted container. */
export function decideTrim(state: AccountState, command: TrimCommand): Decision<undefined> {
  const container = find(state.containers, command.containerRid);
  const record = container.partitions.find(({ number }) => number === command.partition);
  const region = state.regions.find(({ origin }) => origin === command.origin)?.name;
  if (record === undefined || region === undefined)
    throw new DatabaseError('Conflict', 'The partition or the region has been replaced.');
  const { trims: known = [], ...plain } = record;
  const own = known.find((trim) => trim.region === region);
  const base = new VersionVector(command.base);
  if (command.kind === 'announceTrim') {
    const [ahead] = regionsTrimmedPast(state, record, command.origin, new VersionVector(command.holds));
    if (ahead !== undefined)
      throw new DatabaseError('Conflict', `The region '${ahead}' has trimmed writes that '${region}' lacks.`);
    base.join(new VersionVector(own?.base ?? []));
  } else if (own?.revision !== command.revision) {
    throw new DatabaseError('Conflict', 'The region has announced another trim since.');
  }
  const trims = known.filter(
    (trim) => trim !== own && state.regions.some(({ name }) => name === trim.region),
  );
  if (base.total() > 0) trims.push({ region, base: [...base.entries()], revision: state.revision });
  const changed = trims.length === 0 ? plain : { ...plain, trims };
  const partitions = container.partitions.map((one) => (one === record ? changed : one));
  return {
    change: { ...step(state), containers: { put: [{ ...container, partitions }] } },
    result: undefined,
  };
}
