import { crc32 } from 'node:zlib';
import type { Disk, DiskFile } from '../runtime/index.ts';
import type { SegmentRecord } from './checkpoint.ts';
import type { PartitionTable } from './partition-table.ts';
import { collectRows, Replay } from './replay.ts';
import { SealedSegment } from './sealed-segment.ts';
import {
  decodeTrailer,
  encodeFooter,
  isSameExtent,
  type SegmentExtent,
  TRAILER_BYTES,
  type Trailer,
} from './segment-footer.ts';
import {
  DATA_START,
  damage,
  readHeader,
  type SegmentHeader,
  segmentName,
  segmentNumber,
  segmentPath,
} from './segment-header.ts';
import { FileWindow, inspectRemains, scanGroups, writeZeros } from './segment-scan.ts';
import { type ActiveSegment, writeFooter } from './stream-writer.ts';

/**
 * Recovers the state of a log from its files.
 *
 * The active segment is the newest one that holds a group. Its first frame is a checkpoint, which lists the
 * older segments and the state of every partition at that point. Replaying its other frames brings that state
 * up to date. Of the older segments only the footers are read; a segment without one is scanned.
 *
 * Recovery drops only the torn remains of the last group. Groups are written one at a time, so that group was
 * never acknowledged. If any group follows the unreadable bytes, they were once durable, and the log refuses
 * to open.
 */
export interface RecoveredLog {
  readonly logId: Buffer;
  readonly table: PartitionTable;
  readonly sealed: SealedSegment[];
  readonly active: ActiveSegment;
}

interface LogLocation {
  readonly disk: Disk;
  readonly directory: string;
}

/** How many old segments are opened at once. */
const PARALLEL = 8;

/** Undefined when the folder holds no log. @throws LogDamagedError, LogVersionError */
export async function recover(place: LogLocation): Promise<RecoveredLog | undefined> {
  const names = await place.disk.list(place.directory);
  const numbers = names.map(segmentNumber).filter((number) => number !== undefined);
  if (numbers.length === 0) return undefined;
  const { active, replay } = await findActive(place, numbers);
  try {
    const sealed = await openSealed(place, active.header, replay.segments);
    const wanted = new Set([active.header.number, ...sealed.map((segment) => segment.number)]);
    // Remove segments whose deletion was logged, but lost from the directory in a crash.
    for (const number of numbers) {
      if (!wanted.has(number)) await place.disk.remove(segmentPath(place.directory, number));
    }
    await place.disk.syncDirectory(place.directory);
    return { logId: active.header.logId, table: replay.table, sealed, active };
  } catch (error) {
    await active.file.close();
    throw error;
  }
}

interface Newest {
  readonly active: ActiveSegment;
  readonly replay: Replay;
}

/** Finds the newest segment that holds a group, and removes the empty, preallocated one after it. */
async function findActive(place: LogLocation, numbers: readonly number[]): Promise<Newest> {
  let ahead: number | undefined;
  for (const number of numbers.toReversed()) {
    const newest = await openNewest(place, number, ahead);
    if (newest !== undefined) {
      if (ahead !== undefined) await place.disk.remove(segmentPath(place.directory, ahead));
      return newest;
    }
    // Only one segment is ever preallocated, so a second empty one has lost its data.
    if (ahead !== undefined) throw damage(segmentName(number), DATA_START, 'its first group is gone');
    ahead = number;
  }
  const oldest = numbers[0] ?? 1;
  throw damage(segmentName(oldest - 1), 0, 'it is missing');
}

/**
 * Replays a segment and clears its torn tail. `ahead` is the number of the empty segment found after it.
 * Returns undefined and changes nothing if this one is empty: only its predecessor can tell whether its first
 * group is torn or damaged.
 */
async function openNewest(
  place: LogLocation,
  number: number,
  ahead: number | undefined,
): Promise<Newest | undefined> {
  const name = segmentName(number);
  if (ahead !== undefined && ahead !== number + 1) throw damage(segmentName(ahead - 1), 0, 'it is missing');
  const file = await place.disk.open(segmentPath(place.directory, number), 'write');
  let newest: Newest | undefined;
  try {
    const header = await readHeader(file, number);
    const window = await FileWindow.over(file);
    if ((await readTrailer(window, header)) !== undefined) {
      const missing = ahead === undefined ? 'it is missing' : 'its first group is gone';
      throw damage(segmentName(number + 1), 0, missing);
    }
    const replay = new Replay(name);
    const extent = await scanGroups(window, header, (group) => replay.visit(group));
    const remains = await inspectRemains(window, header, extent);
    if (remains.laterGroup !== undefined) {
      throw damage(name, extent.dataEnd, `a later group stands at ${remains.laterGroup}`);
    }
    const { firstGroup, lastGroup, dataEnd: end, lastBytes } = extent;
    // A new log that was never written to consists of one empty segment.
    if (firstGroup === undefined && (number !== 1 || ahead !== undefined)) return undefined;
    await writeZeros(file, end, remains.dirtyEnd);
    // Write the last group again. A killed process may have left it complete in the page cache but not
    // durable. After a failed sync the kernel even marks its pages clean, and would never write them. Only
    // the last group can be in either state, because after a failure every append is preceded by this
    // recovery. The bytes are identical, so a power loss during the write tears nothing.
    await file.write(end - lastBytes.length, [lastBytes]);
    await file.sync();
    newest = { active: { header, file, capacity: window.size, firstGroup, lastGroup, end }, replay };
    return newest;
  } finally {
    if (newest === undefined) await file.close();
  }
}

async function openSealed(
  place: LogLocation,
  newest: SegmentHeader,
  records: readonly SegmentRecord[],
): Promise<SealedSegment[]> {
  const sealed: SealedSegment[] = [];
  for (let start = 0; start < records.length; start += PARALLEL) {
    const batch = records.slice(start, start + PARALLEL);
    sealed.push(...(await Promise.all(batch.map((record) => openOneSealed(place, newest, record)))));
  }
  return sealed;
}

async function openOneSealed(
  place: LogLocation,
  newest: SegmentHeader,
  record: SegmentRecord,
): Promise<SealedSegment> {
  const name = segmentName(record.number);
  const path = segmentPath(place.directory, record.number);
  const file = await place.disk.open(path, 'write').catch((error) => {
    throw error?.code === 'ENOENT' ? damage(name, 0, 'it is missing') : error;
  });
  try {
    const header = await readHeader(file, record.number);
    if (!header.logId.equals(newest.logId)) throw damage(name, 0, 'it belongs to another log');
    const window = await FileWindow.over(file);
    const extent = header.compacted ?? record.extent;
    return (await readFooter(window, header, extent)) ?? (await rebuildFooter(file, header, extent));
  } finally {
    await file.close();
  }
}

async function readFooter(
  window: FileWindow,
  header: SegmentHeader,
  extent: SegmentExtent,
): Promise<SealedSegment | undefined> {
  const trailer = await readTrailer(window, header);
  if (trailer === undefined || !isSameExtent(trailer, extent)) return undefined;
  const rows = await window.file.read(extent.dataEnd, trailer.rowsBytes);
  if (rows.length !== trailer.rowsBytes || crc32(rows) !== trailer.rowsCrc) return undefined;
  return new SealedSegment(header, extent, { ...trailer, rows });
}

async function rebuildFooter(
  file: DiskFile,
  header: SegmentHeader,
  extent: SegmentExtent,
): Promise<SealedSegment> {
  const footer = encodeFooter(await collectRows(file, header, extent), extent, header.mark);
  await writeFooter(file, extent, footer);
  const segment = SealedSegment.of(header, extent, footer);
  segment.points = undefined;
  return segment;
}

async function readTrailer(window: FileWindow, header: SegmentHeader): Promise<Trailer | undefined> {
  if (window.size < DATA_START + TRAILER_BYTES) return undefined;
  return decodeTrailer(await window.file.read(window.size - TRAILER_BYTES, TRAILER_BYTES), header.mark);
}
