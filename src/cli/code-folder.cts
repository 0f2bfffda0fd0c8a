/**
 * The files of the code cache. V8 runs what they hold without verifying it, so each must belong to the user
 * and match its checksum. A file that cannot be read or written only makes a start slower.
 */
const fs: typeof import('node:fs') = require('node:fs');
const { homedir }: typeof import('node:os') = require('node:os');
const { dirname, isAbsolute, join }: typeof import('node:path') = require('node:path');
const { crc32 }: typeof import('node:zlib') = require('node:zlib');

/** The runs that have added to a chunk's code. */
export interface Savers {
  readonly count: number;
  /** The most CPU time that one of them used after it had loaded the chunk. */
  readonly workMs: number;
}

export interface CachedCode {
  readonly code: Buffer;
  readonly savers: Savers;
}

/** A file begins with three u32. The checksum covers the source, and all that follows it in the file. */
const FIELD = { checksum: 0, count: 4, workMs: 8 } as const;
const HEADER_BYTES = 12;
/** Each build, version of Node.js and set of flags has a folder. Only the newest are kept. */
const FOLDERS_MAX = 8;
const WRITABLE_BY_OTHERS = 0o022;

/** Where the user's caches lie; undefined if the user has none, or wants no compiled code there. */
function cacheHome(env: NodeJS.ProcessEnv): string | undefined {
  if (env.NODE_DISABLE_COMPILE_CACHE) return undefined;
  if (env.XDG_CACHE_HOME && isAbsolute(env.XDG_CACHE_HOME)) return env.XDG_CACHE_HOME;
  if (process.platform === 'win32') return env.LOCALAPPDATA || undefined;
  // Under `sudo`, the home may be another user's.
  if (!isOwn(fs.statSync(homedir()))) return undefined;
  return join(homedir(), process.platform === 'darwin' ? 'Library/Caches' : '.cache');
}

/** Windows has no owners in this sense, and keeps a user's `LOCALAPPDATA` private. */
function isOwn({ uid }: { readonly uid: number }): boolean {
  return process.geteuid === undefined || uid === process.geteuid();
}

function isPrivate(stats: { readonly uid: number; readonly mode: number }): boolean {
  return process.platform === 'win32' || (isOwn(stats) && (stats.mode & WRITABLE_BY_OTHERS) === 0);
}

function unlessFailed<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}

/** The cache of the bundle in `bundleFolder`, for the V8 that `tag` names; undefined if it can have none. */
function folderOf(bundleFolder: string, tag: number): string | undefined {
  return unlessFailed(() => {
    const home = cacheHome(process.env);
    const hash = fs.readFileSync(join(bundleFolder, 'bundle.hash'), 'latin1');
    return home && join(home, 'orrery', 'code', `${hash}-${process.version}-${process.arch}-${tag}`);
  });
}

/** Undefined unless the file is whole and private, and was made of the source with this checksum. */
function readCode(file: string, sourceChecksum: number): CachedCode | undefined {
  return unlessFailed(() => {
    const descriptor = fs.openSync(file, 'r');
    try {
      if (!isPrivate(fs.fstatSync(descriptor))) return undefined;
      const bytes = fs.readFileSync(descriptor);
      if (bytes.readUInt32LE(FIELD.checksum) !== crc32(bytes.subarray(FIELD.count), sourceChecksum))
        return undefined;
      const savers = { count: bytes.readUInt32LE(FIELD.count), workMs: bytes.readUInt32LE(FIELD.workMs) };
      return { code: bytes.subarray(HEADER_BYTES), savers };
    } finally {
      fs.closeSync(descriptor);
    }
  });
}

/** Creates the folder if it is missing, and returns whether this process should write to it. */
function prepare(folder: string): boolean {
  const isReady = unlessFailed(() => {
    const isNew = fs.mkdirSync(folder, { recursive: true, mode: 0o700 }) !== undefined;
    if (![dirname(folder), folder].every((one) => isPrivate(fs.lstatSync(one)))) return false;
    fs.accessSync(folder, fs.constants.W_OK);
    if (isNew) unlessFailed(() => removeOldest(dirname(folder)));
    return true;
  });
  return isReady === true;
}

function removeOldest(parent: string): void {
  const folders = fs.readdirSync(parent).map((name) => join(parent, name));
  const dated = folders.map((path) => ({ path, ms: fs.lstatSync(path).mtimeMs }));
  for (const { path } of dated.sort((a, b) => b.ms - a.ms).slice(FOLDERS_MAX))
    fs.rmSync(path, { recursive: true, force: true });
}

/** Replaces the file by a rename, so other processes read the old one or the new one. */
function writeCode(file: string, sourceChecksum: number, { code, savers }: CachedCode): void {
  const bytes = Buffer.concat([Buffer.alloc(HEADER_BYTES), code]);
  bytes.writeUInt32LE(savers.count, FIELD.count);
  bytes.writeUInt32LE(savers.workMs, FIELD.workMs);
  bytes.writeUInt32LE(crc32(bytes.subarray(FIELD.count), sourceChecksum), FIELD.checksum);
  const temporary = `${file}.${process.pid}-${process.hrtime.bigint()}`;
  try {
    fs.writeFileSync(temporary, bytes, { mode: 0o600, flag: 'wx' });
    fs.renameSync(temporary, file);
  } catch {
    unlessFailed(() => fs.unlinkSync(temporary));
  }
}

const codeFolder = { checksumOf: crc32, folderOf, prepare, readCode, writeCode };
export type CodeFolder = typeof codeFolder;
module.exports = codeFolder;
