/**
 * A small log that is kept twice, in two folders. An append is acknowledged once both copies have it. Opening
 * reads both, and gives each what only the other has: after a crash between the two writes, after damage, and
 * after a folder was lost or replaced by an older one.
 */
import { asBuffer } from '../../base/index.ts';
import { damageMessage, fileFolder, releaseSetAside } from '../../runtime/index.ts';
import { type FileLogOptions, hasFileLog, openFileLog, replaceFileLog } from '../file-log.ts';
import { type Log, LogDamagedError, type Lsn, type PartitionNumber } from '../log.ts';
import { LogSurvey, type ReadableLog } from './survey.ts';

export interface MirroredLogOptions {
  /** The lock of the first copy is taken first. */
  readonly copies: readonly [FileLogOptions, FileLogOptions];
  /** The only partition of the log. Its retained entries must fit into memory. */
  readonly partition: PartitionNumber;
  /** Is told of each repair. */
  readonly warn: (line: string) => void;
  /** If given, entries that neither copy has end the log there, and this gets the intact ones after them. */
  readonly onLoss?: ((finding: string, later: readonly Uint8Array[]) => void) | undefined;
}

interface Contents {
  readonly head: Lsn;
  readonly tail: Lsn;
  readonly entries: ReadonlyMap<Lsn, Uint8Array>;
}

interface Copy extends Contents {
  readonly options: FileLogOptions;
  /** Undefined if the copy is missing or damaged. */
  log?: Log | undefined;
  readonly damage?: string;
  /** See `LogSurvey.doubt`. */
  readonly doubt?: string | undefined;
}

const READ_BYTES = 4 << 20;

/** @throws LogDamagedError if the copies disagree or both lack an entry, and as `openFileLog`. */
export async function openMirroredLog(options: MirroredLogOptions): Promise<Log> {
  const copies: Copy[] = [];
  try {
    for (const copy of options.copies) copies.push(await readCopy(copy, options.partition));
    const whole = joinCopies(copies, options);
    const [first, second] = copies as [Copy, Copy];
    return new MirroredLog(await mend(first, whole, options), await mend(second, whole, options));
  } catch (error) {
    for (const { log } of copies) await log?.close();
    throw error;
  }
}

async function readCopy(options: FileLogOptions, partition: PartitionNumber): Promise<Copy> {
  const { disk, directory } = options;
  if (!(await hasFileLog(disk, directory))) return { options, head: 1, tail: 0, entries: new Map() };
  let log: Log | undefined;
  try {
    log = await openFileLog(options);
    const contents = await contentsOf(log, partition, (damage) => {
      throw damage;
    });
    return { options, log, ...contents };
  } catch (error) {
    await log?.close();
    if (!(error instanceof LogDamagedError)) throw error;
    const survey = await LogSurvey.of(disk, directory);
    const contents = await contentsOf(survey, partition, () => undefined);
    return { options, damage: error.message, doubt: survey.doubt, ...contents };
  }
}

async function contentsOf(
  log: ReadableLog,
  partition: PartitionNumber,
  onDamage: (damage: LogDamagedError) => void,
): Promise<Contents> {
  const [head, tail] = [log.head(partition), log.tail(partition)];
  const entries = new Map<Lsn, Uint8Array>();
  for (let lsn = head; lsn <= tail;) {
    try {
      for (const entry of await log.read(partition, lsn, READ_BYTES)) entries.set(lsn++, entry);
    } catch (error) {
      if (!(error instanceof LogDamagedError)) throw error;
      onDamage(error);
      lsn += 1;
    }
  }
  return { head, tail, entries };
}

/** The entries that either copy has, without a gap. */
function joinCopies(copies: readonly Copy[], { onLoss }: MirroredLogOptions): Contents {
  const head = Math.max(...copies.map((copy) => copy.head));
  const tail = Math.max(...copies.map((copy) => copy.tail));
  const folders = copies.map(({ options }) => options.directory).join(' and ');
  const entries = new Map<Lsn, Uint8Array>();
  for (let lsn = head; lsn <= tail; lsn++) {
    const [entry, other = entry] = copies.flatMap((copy) => copy.entries.get(lsn) ?? []);
    if (entry === undefined || other === undefined) break;
    if (!asBuffer(entry).equals(other)) throw new CopiesDifferError(`${folders} differ at entry ${lsn}`);
    entries.set(lsn, entry);
  }
  const last = head - 1 + entries.size;
  const isThere = (copy: Copy) => copy.log !== undefined || copy.damage !== undefined;
  const isCertain = (copy: Copy) => isThere(copy) && copy.tail === tail && copy.doubt === undefined;
  if ((last === tail && copies.some(isCertain)) || !copies.some(isThere)) return { head, tail, entries };
  const damages = copies.flatMap(({ damage }) => damage ?? []).join('; ');
  const finding = `${damages}; neither copy has what followed entry ${last}`;
  if (onLoss === undefined || entries.size === 0) throw new LogDamagedError(finding);
  const later = Array.from({ length: tail - last }, (_, at) => last + 1 + at);
  onLoss(
    finding,
    later.flatMap((lsn) => copies.flatMap((copy) => copy.entries.get(lsn) ?? []).slice(0, 1)),
  );
  return { head, tail: last, entries };
}

/** Two intact copies have different histories, so no repair can tell which is right. */
export class CopiesDifferError extends Error {
  override name = 'CopiesDifferError';
}

/** Makes a copy equal to `whole`, and returns it open. */
async function mend(
  copy: Copy,
  whole: Contents,
  { partition, warn, copies }: MirroredLogOptions,
): Promise<Log> {
  const { disk, directory } = copy.options;
  const catchUp = async (log: Log) => {
    if (log.tail(partition) < whole.head - 1) await log.startAt(partition, whole.head - 1);
    const tail = log.tail(partition);
    await log.append(partition, tail, [...whole.entries.values()].slice(tail + 1 - whole.head));
  };
  if (copy.damage !== undefined) {
    const keptAs = await replaceFileLog(copy.options, catchUp);
    warn(damageMessage(copy.damage, keptAs, 'It was written again from what is intact in either copy'));
    if (whole.tail >= copy.tail) await releaseSetAside(fileFolder(disk, directory));
  } else if (copy.tail < whole.tail && (copy.tail > 0 || copy.options === copies[0])) {
    const finding = copy.tail === 0 ? 'is missing' : `lacks ${whole.tail - copy.tail} of its entries`;
    warn(`the log in ${directory} ${finding}. It is completed from its other copy`);
  }
  copy.log ??= await openFileLog(copy.options);
  await catchUp(copy.log);
  return copy.log;
}

class MirroredLog implements Log {
  readonly failed: Promise<unknown>;
  readonly #first: Log;
  readonly #second: Log;

  constructor(first: Log, second: Log) {
    this.#first = first;
    this.#second = second;
    this.failed = Promise.race([first.failed, second.failed]);
  }

  tail(partition: PartitionNumber): Lsn {
    return Math.min(this.#first.tail(partition), this.#second.tail(partition));
  }

  head(partition: PartitionNumber): Lsn {
    return Math.max(this.#first.head(partition), this.#second.head(partition));
  }

  partitions(): PartitionNumber[] {
    return this.#first.partitions().filter((partition) => this.tail(partition) > 0);
  }

  append(partition: PartitionNumber, expectedTail: Lsn, entries: readonly Uint8Array[]): Promise<Lsn> {
    return this.#inBoth((log) => log.append(partition, expectedTail, entries));
  }

  atomically<T>(work: () => T, mayWait?: () => boolean): T {
    return this.#first.atomically(() => this.#second.atomically(work, mayWait), mayWait);
  }

  async read(partition: PartitionNumber, fromLsn: Lsn, bytesMax: number): Promise<Uint8Array[]> {
    const count = Math.max(0, this.tail(partition) + 1 - fromLsn);
    const entries = await this.#first.read(partition, fromLsn, bytesMax).catch((error: unknown) => {
      if (!(error instanceof LogDamagedError)) throw error;
      return this.#second.read(partition, fromLsn, bytesMax);
    });
    return entries.slice(0, count);
  }

  /** The listener is called for the group of each copy. Only the later one raises `tail`. */
  onDurable(listener: (partitions: readonly PartitionNumber[]) => void): () => void {
    const removals = [this.#first.onDurable(listener), this.#second.onDurable(listener)];
    return () => {
      for (const remove of removals) remove();
    };
  }

  trim(partition: PartitionNumber, lsn: Lsn): Promise<void> {
    return this.#inBoth((log) => log.trim(partition, lsn));
  }

  startAt(partition: PartitionNumber, lsn: Lsn): Promise<void> {
    return this.#inBoth((log) => log.startAt(partition, lsn));
  }

  drop(partition: PartitionNumber): Promise<void> {
    return this.#inBoth((log) => log.drop(partition));
  }

  /** The first copy closes last, because its lock guards both. */
  async close(): Promise<void> {
    await this.#second.close();
    await this.#first.close();
  }

  async #inBoth<T>(work: (log: Log) => Promise<T>): Promise<T> {
    const [result] = await Promise.all([work(this.#first), work(this.#second)]);
    return result;
  }
}
