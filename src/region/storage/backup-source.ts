/**
 * The region's side of a backup. The backup lists the logs and checkpoints, and then reads them piece by
 * piece, or has the region *stage* them: upload them to object storage itself. Each request renews the
 * backup's *log hold*, which keeps the entries that it has not copied from being trimmed.
 */

import { movesOf, partsOf } from '../../account/index.ts';
import type { BackupRequest, RegionListing } from '../../api/management/index.ts';
import { ByteWriter } from '../../base/index.ts';
import { numbersOf } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { readEntries } from '../../log/index.ts';
import type { Checkpoint } from '../../partition/index.ts';
import type { BackupHold } from './backup-hold.ts';
import { stageCheckpoint, stageEntries } from './backup-staging.ts';
import { PIECE_BYTES } from './copy-blob.ts';
import type { SeedSource } from './seed-source.ts';
import type { StorageContext } from './storage-options.ts';
import { mayRollBack } from './trim-announcer.ts';
import type { Trimmer } from './trimmer.ts';

/** A region's answer to one request of a backup; see BackupRequest. */
export async function answerBackup(
  context: StorageContext,
  {
    hold,
    source,
    trimmer,
  }: { readonly trimmer: Trimmer; readonly hold: BackupHold; readonly source: SeedSource },
  request: BackupRequest,
): Promise<Buffer> {
  if (request.kind === 'release') {
    await hold.release(request.id);
    return Buffer.alloc(0);
  }
  await hold.renew(request.id, request.kind === 'list' ? request : undefined);
  if (request.kind === 'list') {
    const beginsChain = request.revision < 0;
    if (beginsChain) demandCheckpoints(context);
    return Buffer.from(
      JSON.stringify({ ...listingOf(context, trimmer), stagesAt: context.offloader?.stagesAt }),
    );
  }
  if (request.kind === 'checkpoint') return source.read(request.name, request.offset);
  if (request.kind === 'verify') {
    const checkpoint = context.catalog.find(request.name);
    if (checkpoint !== undefined) await context.catalog.verify(checkpoint);
    return Buffer.alloc(0);
  }
  if (request.kind === 'stageEntries') return asJson(await stageEntries(context, request));
  if (request.kind === 'stageCheckpoint') {
    const checkpoint = context.catalog.find(request.name);
    if (checkpoint !== undefined) trimmer.pin(checkpoint);
    return asJson(checkpoint && (await stageCheckpoint(context, checkpoint, request.offset)));
  }
  const { partition, fromLsn, toLsn } = request;
  const entries = await readEntries(context.log, partition, fromLsn, PIECE_BYTES);
  const writer = new ByteWriter(4096);
  for (const entry of entries.slice(0, toLsn - fromLsn + 1)) writer.bytes(entry);
  return writer.take();
}

const asJson = (value: object | undefined) => Buffer.from(JSON.stringify(value) ?? '');

/** A copy of a trimmed log could not be restored without a checkpoint. */
function demandCheckpoints({ host }: StorageContext): void {
  const [failed] = host.repairs.failedRanges;
  if (failed !== undefined)
    throw new DatabaseError(
      'ServiceUnavailable',
      `The files of ${failed} are damaged. Back up another region, or delete that container first.`,
    );
  for (const number of host.numbers()) {
    const history = host.get(number)?.history;
    if (history === undefined || history.base.lsn === 0 || history.checkpoints().length > 0) continue;
    throw new DatabaseError(
      'ServiceUnavailable',
      `Partition ${number} has lost its checkpoints. Back up again when the region has written a new one.`,
    );
  }
}

function listingOf(context: StorageContext, { deleted }: Trimmer): RegionListing {
  const { directory, log, host, catalog } = context;
  const listed = Object.values(directory.state.containers).flatMap((container) => [...numbersOf(container)]);
  const numbers = [...new Set([...listed, ...deleted.keys(), ...log.partitions()])];
  const describe = ({ name, sizeBytes }: Checkpoint) => ({ name, sizeBytes });
  const partitions = numbers.flatMap((number) => host.get(number) ?? []);
  const histories = partitions.map(({ history }) => history);
  // Pruning deletes the entries before a checkpoint, which a restore needs if a fence cancels a part of it.
  const newest = partitions.flatMap((partition) =>
    partition.history
      .checkpoints()
      .slice(-1)
      .filter((one) => !mayRollBack(context, partition, one)),
  );
  // The shard may not know yet that a move has ended, or may still be opening the partition.
  const { containers } = directory.state;
  const records = Object.values(containers).flatMap((container) => container.partitions);
  const moving = movesOf(directory.state).flatMap(partsOf);
  const arriving = [...records, ...moving.map(({ copy }) => copy)].filter(
    ({ number, formerLineages }) => formerLineages && !host.get(number) && log.head(number) > 1,
  );
  return {
    logs: numbers.map((partition) => ({ partition, head: log.head(partition), tail: log.tail(partition) })),
    bases: histories
      .flatMap((history) => (history.base.lsn > 0 ? history.checkpoints().slice(0, 1) : []))
      .concat(arriving.flatMap(({ number }) => catalog.of(number).slice(0, 1)))
      .map(describe),
    newest: newest.map(describe),
  };
}
