/**
 * Reads the records of a store that data directories up to format 5 kept in LevelDB.
 *
 * Each value ends with a checksum of its key and itself. The store's own keys begin with eight 0xFF bytes:
 * the format version, and the *batch mark* of the last batch. Each batch deleted its predecessor's mark, so a
 * second mark shows that LevelDB's recovery has skipped a damaged batch.
 */
import { ClassicLevel } from 'classic-level';
import { crc32, crc32c } from '../../base/index.ts';
import { ALL_KEYS } from '../runs.ts';
import { demandFormat, StoreDamagedError, StoreLockedError } from '../store.ts';

const RESERVED = Buffer.from(ALL_KEYS.to);
const CHECKSUM_BYTES = 4;
const READ = { records: 4096, bytes: 1 << 20 };
/** LevelDB's least. It maps its open tables, which then count as resident memory. */
const OPEN_FILES = 74;

type Pair = [key: Buffer, value: Buffer];

interface LevelOptions {
  readonly directory: string;
  readonly formatVersion: number;
  /** Whether the store's own keys lay in a damaged block. The records' checksums then prove the format. */
  readonly lacksReserved?: boolean;
}

/** Yields all records in key order. @throws StoreDamagedError, StoreLockedError, and as `demandFormat`. */
export async function* levelRecords(options: LevelOptions): AsyncGenerator<Pair[]> {
  const level = new ClassicLevel<Buffer, Buffer>(options.directory, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    createIfMissing: false,
    maxOpenFiles: OPEN_FILES,
  });
  try {
    await level.open();
    if (!options.lacksReserved) checkReserved(await level.iterator({ gte: RESERVED }).all(), options);
    const iterator = level.iterator({ lt: RESERVED, highWaterMarkBytes: READ.bytes });
    for (;;) {
      const pairs = await iterator.nextv(READ.records);
      if (pairs.length === 0) return;
      yield pairs.map(verified);
    }
  } catch (error) {
    throw translated(error, options.directory);
  } finally {
    await level.close();
  }
}

function checkReserved(pairs: readonly Pair[], options: LevelOptions): void {
  const named = (prefix: string) =>
    pairs.filter(([key]) => key.toString('latin1', RESERVED.length).startsWith(prefix));
  const format = named('format')[0]?.[1];
  if (format === undefined) throw new StoreDamagedError(`${options.directory} has lost its format version`);
  demandFormat(Number(format.toString('latin1')), options);
  if (named('n').length > 1)
    throw new StoreDamagedError(`a write in the middle is missing from ${options.directory}`);
}

function verified([key, stored]: Pair): Pair {
  const value = stored.subarray(0, -CHECKSUM_BYTES);
  if (stored.length < CHECKSUM_BYTES || stored.readUInt32LE(value.length) !== crc32(value, crc32c(key)))
    throw new StoreDamagedError('a record does not match its checksum');
  return [key, value];
}

/** classic-level wraps LevelDB's own error. */
function translated(error: unknown, directory: string): unknown {
  const cause: unknown = Object(error).cause ?? error;
  const { code, message } = Object(cause);
  if (code === 'LEVEL_LOCKED') return new StoreLockedError(`${directory} is in use: ${message}`, { cause });
  return code === 'LEVEL_CORRUPTION'
    ? new StoreDamagedError(`LevelDB reports "${message}"`, { cause })
    : cause;
}
