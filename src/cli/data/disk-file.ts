/** Files on the disk, for the readers of `cli/files`. */
import { createHash } from 'node:crypto';
import {
  closeSync,
  createReadStream,
  createWriteStream,
  fstatSync,
  openSync,
  readdirSync,
  readSync,
  statSync,
  type WriteStream,
} from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { CHUNK_BYTES, type FileBytes, signatureOf } from '../files/text-file.ts';
import { CommandError, messageOf } from '../terminal.ts';

const STANDARD_INPUT = ['-', '/dev/stdin'];

export const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

export function isFolder(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}

export function isPipe(path: string): boolean {
  return STANDARD_INPUT.includes(path) || statSync(path, { throwIfNoEntry: false })?.isFIFO() === true;
}

/** The paths in a folder, without hidden files, Excel's lock files and what file managers leave. */
export function entriesOf(folder: string): string[] {
  const visible = readdirSync(folder).filter(
    (name) => !/^(\.|~\$|(__MACOSX|Thumbs\.db|desktop\.ini)$)/.test(name),
  );
  return visible.sort().map((name) => join(folder, name));
}

/** The caller closes the file. `shownPath` names it in messages. */
export function openFile(path: string, shownPath = path): FileBytes & { close(): void } {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) throw new CommandError(`${path} does not exist`);
  if (!stats.isFile()) throw new CommandError(`${path} is a folder or a pipe, not a file`);
  const descriptor = openSync(path, 'r');
  const shared = Buffer.allocUnsafe(2 * CHUNK_BYTES);
  return {
    path: shownPath,
    size: fstatSync(descriptor).size,
    read(from, count) {
      const buffer = count <= shared.length ? shared : Buffer.allocUnsafe(count);
      return buffer.subarray(0, readSync(descriptor, buffer, 0, count, from));
    },
    close: () => closeSync(descriptor),
  };
}

/** Readers make several passes, so a pipe or a gzip file first goes to a temporary file. */
export async function withUnpacked<T>(path: string, use: (file: FileBytes) => Promise<T>): Promise<T> {
  const input = () => (STANDARD_INPUT.includes(path) ? process.stdin : createReadStream(path));
  const file = isPipe(path) ? await spooled(path, (to) => pipeline(input(), to)) : openFile(path);
  if (!signatureOf(file).startsWith('1f8b')) return use(file).finally(file.close);
  function* chunks(): Generator<Buffer> {
    for (let at = 0; at < file.size; at += CHUNK_BYTES) yield Buffer.from(file.read(at, CHUNK_BYTES));
  }
  const unpacked = await spooled(path, (to) => pipeline(chunks(), createGunzip(), to)).finally(file.close);
  return use(unpacked).finally(unpacked.close);
}

async function spooled(
  path: string,
  write: (to: WriteStream) => Promise<void>,
): Promise<ReturnType<typeof openFile>> {
  const folder = await mkdtemp(join(tmpdir(), 'orrery-import-'));
  try {
    await write(createWriteStream(join(folder, 'items')));
    return openFile(join(folder, 'items'), path);
  } catch (error) {
    throw new CommandError(`cannot unpack ${path}: ${messageOf(error)}`);
  } finally {
    // The open file stays readable, and leaves nothing behind if the process is killed.
    await rm(folder, { recursive: true, force: true }).catch(() => undefined);
  }
}
