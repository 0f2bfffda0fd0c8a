/** Chooses between classic-level's binary and the copy that scripts/patch-leveldb.js makes (decision 176). */
import { createRequire } from 'node:module';
import { dirname, relative, sep } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { hasProcessorFlag } from '../runtime/index.ts';
import { messageOf } from './engine-message.ts';
import { StoreDamagedError } from './store.ts';

export interface LevelEngine {
  readonly ClassicLevel: typeof ClassicLevel;
  /** LevelDB verifies every block that it reads, reports a failure with that read, and maps no table. */
  readonly verifiesBlocks: boolean;
  /** Its strings have one character for each byte, and are not decoded from UTF-8. */
  readonly hasByteStrings: boolean;
}

export const STOCK_ENGINE: LevelEngine = { ClassicLevel, verifiesBlocks: false, hasByteStrings: false };

/** LevelDB's words for a table or log that is missing or unreadable. */
const LOST_FILE = /^IO error: .*\.(ldb|log): (No such file or directory|Input\/output error|I\/O error)$/;

let best: LevelEngine | undefined;

/** The patched engine if the build has one for this platform. */
export function bestEngine(): LevelEngine {
  best ??= (hasProcessorFlag('sse4_2') ? loadPatched('.sse42.node') : undefined) ?? loadPatched('.node');
  best ??= STOCK_ENGINE;
  return best;
}

/** Loads a private instance of classic-level, so that other users of the package keep its own binary. */
export function loadPatched(suffix: '.node' | '.sse42.node'): LevelEngine | undefined {
  const require = createRequire(import.meta.url);
  const entry = require.resolve('classic-level');
  const folder = dirname(entry);
  const stock: string = createRequire(entry)('node-gyp-build').path(folder);
  let patched: string;
  try {
    const path = relative(folder, stock)
      .replaceAll(sep, '/')
      .replace(/\.node$/, suffix);
    patched = require.resolve(`#leveldb/${path}`);
  } catch {
    return undefined;
  }
  const unload = () => {
    const modules = Object.entries(require.cache).filter(([path]) => path.startsWith(folder + sep));
    for (const [path] of modules) delete require.cache[path];
    return Object.fromEntries(modules);
  };
  require(patched);
  const shared = unload();
  try {
    require.cache[stock] = require.cache[patched];
    return { ClassicLevel: require(entry).ClassicLevel, verifiesBlocks: true, hasByteStrings: true };
  } finally {
    unload();
    Object.assign(require.cache, shared);
  }
}

/** StoreDamagedError for an error in which LevelDB reports damage; any other error as it is. */
export function asDamage(error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  const isDamage = ('code' in error && error.code === 'LEVEL_CORRUPTION') || LOST_FILE.test(error.message);
  return isDamage ? new StoreDamagedError(`LevelDB reports "${messageOf(error)}"`, { cause: error }) : error;
}
