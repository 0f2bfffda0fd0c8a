/**
 * Loads the chunks of the bundle with the code that V8 compiled for them in earlier runs. Compiling is a
 * third of a start and of its first requests. Decision 221 compares it with the cache of Node.js.
 *
 * V8 compiles a function at its first call, so the code is saved when the process exits. A few later runs
 * add the functions that they have called.
 */
import type { Script as CompiledScript } from 'node:vm';
import type { CodeFolder, Savers } from './code-folder.cts';

const { readFileSync }: typeof import('node:fs') = require('node:fs');
const { createRequire }: typeof import('node:module') = require('node:module');
const { basename, dirname, join }: typeof import('node:path') = require('node:path');
const { cachedDataVersionTag, setFlagsFromString }: typeof import('node:v8') = require('node:v8');
const { Script }: typeof import('node:vm') = require('node:vm');
const { isMainThread }: typeof import('node:worker_threads') = require('node:worker_threads');
const { checksumOf, folderOf, prepare, readCode, writeCode }: CodeFolder = require('./code-folder.cjs');

/** This many runs of a similar size save their code, because each may use another API. */
const SAVERS_MAX = 4;
const WORK_STEP_MS = 200;
/** Beyond this, a run calls few new functions. */
const WORK_MS_MAX = 4_000;
/** In a longer run, V8 has discarded the code of the start. */
const UPTIME_SECONDS_MAX = 120;
const PARAMETERS = 'exports, require, module, __filename, __dirname';
/** As in runtime/process/v8-flags.ts, which this file cannot import. */
const CHANGED_FLAGS = Symbol.for('orrery.changedV8Flags');

interface Chunk {
  readonly module: { exports: unknown };
  readonly script: CompiledScript;
  readonly checksum: number;
  /** The CPU time of the process when it loaded the chunk. */
  readonly loadedAtMs: number;
  /** Undefined if no saved code was of use. */
  readonly savers: Savers | undefined;
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return Math.floor((user + system) / 1_000);
}

/** The savers, once a run of `workMs` has saved its code too; undefined if it is not worth saving. */
function withRun(savers: Savers | undefined, workMs: number): Savers | undefined {
  const isFarMore = (a: number, b: number) => a > 2 * b + WORK_STEP_MS;
  if (savers === undefined || isFarMore(workMs, savers.workMs)) return { count: 1, workMs };
  if (savers.count >= SAVERS_MAX || isFarMore(savers.workMs, workMs)) return undefined;
  return { count: savers.count + 1, workMs: Math.max(workMs, savers.workMs) };
}

class CachedBundle {
  readonly #source: string;
  readonly #cache: string;
  readonly #tag: number;
  readonly #require: NodeJS.Require;
  readonly #chunks = new Map<string, Chunk>();

  constructor(entry: string, cache: string, tag: number) {
    this.#source = dirname(entry);
    this.#cache = cache;
    this.#tag = tag;
    this.#require = createRequire(entry);
  }

  /** As `require` within a chunk. A chunk imports no other file by a relative path. */
  readonly require = (id: string): unknown =>
    id.startsWith('./') ? (this.#chunks.get(id) ?? this.#load(id)).module.exports : this.#require(id);

  #load(id: string): Chunk {
    const filename = join(this.#source, id);
    const bytes = readFileSync(filename);
    const checksum = checksumOf(bytes);
    const saved = readCode(this.#fileOf(id), checksum);
    // The build escapes every character beyond ASCII.
    const text = `(function (${PARAMETERS}) {${bytes.toString('latin1')}\n})`;
    const script = withFirstFlags(() => new Script(text, { filename, cachedData: saved?.code }));
    const savers = script.cachedDataRejected ? undefined : saved?.savers;
    const chunk = { module: { exports: {} }, script, checksum, loadedAtMs: cpuMs(), savers };
    this.#chunks.set(id, chunk);
    try {
      script.runInThisContext()(chunk.module.exports, this.require, chunk.module, filename, this.#source);
    } catch (error) {
      this.#chunks.delete(id);
      throw error;
    }
    return chunk;
  }

  #fileOf(id: string): string {
    return join(this.#cache, `${basename(id, '.cjs')}.v8`);
  }

  save(): void {
    const nowMs = cpuMs();
    const isShort = process.uptime() <= UPTIME_SECONDS_MAX;
    let isWritable: boolean | undefined;
    for (const [id, { script, checksum, loadedAtMs, savers }] of this.#chunks) {
      const workMs = isShort ? Math.min(nowMs - loadedAtMs, WORK_MS_MAX) : 0;
      const next = withRun(savers, workMs);
      if (next === undefined) continue;
      isWritable ??= prepare(this.#cache);
      const code =
        isWritable && withFirstFlags(() => cachedDataVersionTag() === this.#tag && script.createCachedData());
      if (code) writeCode(this.#fileOf(id), checksum, { code, savers: next });
    }
  }
}

/** V8 refuses code that was saved under other flags, and a server changes some that steer its collector. */
function withFirstFlags<T>(work: () => T): T {
  const changed = (globalThis as { [CHANGED_FLAGS]?: Map<string, string> })[CHANGED_FLAGS] ?? new Map();
  for (const usual of changed.keys()) setFlagsFromString(usual);
  try {
    return work();
  } finally {
    for (const current of changed.values()) setFlagsFromString(current);
  }
}

/** Runs an entry point of the bundle, given by its path. Call it once in a process or thread. */
function runBundle(entry: string): void {
  // Only Node.js's own loader applies source maps. A thread has no environment that could name the folder.
  const isPlain = !isMainThread || process.sourceMapsEnabled || process.env.NODE_V8_COVERAGE;
  const tag = cachedDataVersionTag();
  const cache = isPlain ? undefined : folderOf(dirname(entry), tag);
  if (cache === undefined) {
    require(entry);
    return;
  }
  const bundle = new CachedBundle(entry, cache, tag);
  process.once('exit', (code) => code === 0 && bundle.save());
  bundle.require(`./${basename(entry)}`);
}

module.exports = { runBundle };
