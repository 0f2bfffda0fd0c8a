/** Point lookups in a list of runs. */
import type { Runtime } from '../../runtime/index.ts';
import { hashKey } from '../files/key-filter.ts';
import type { RunFolder } from '../files/run-folder.ts';
import { fileFor, prefixOf, type Runs } from '../runs.ts';

/** A batch of lookups yields to the event loop after either. */
const PER_TURN = { keys: 32, bytes: 256 << 10 };
/** The log's syncs need threads of the pool too. */
const POOLED_READS_MAX = 4;

export function lookUp(runs: Runs, key: Uint8Array): Buffer | undefined {
  const hash = hashKey(key, 0, key.length);
  const prefix = prefixOf(key);
  for (const run of runs) {
    const file = fileFor(run, key, prefix);
    const handle = file?.locate(key, hash);
    const value = handle && file?.findNow(handle, key);
    if (value !== undefined) return value ?? undefined;
  }
  return undefined;
}

/** Yields at least once, so that a caller's loop cannot hold the event loop. */
export async function lookUpMany(
  folder: RunFolder,
  runs: Runs,
  keys: readonly Uint8Array[],
): Promise<(Buffer | undefined)[]> {
  const values: (Buffer | undefined)[] = [];
  while (values.length < keys.length) {
    await nextTurn(folder.runtime);
    const end = Math.min(keys.length, values.length + PER_TURN.keys);
    for (let bytes = 0; values.length < end && bytes < PER_TURN.bytes;) {
      if (folder.prefersPool()) {
        const some = keys.slice(values.length, values.length + POOLED_READS_MAX);
        values.push(...(await Promise.all(some.map((key) => lookUpInPool(runs, key)))));
        continue;
      }
      const value = lookUp(runs, keys[values.length] as Uint8Array);
      values.push(value);
      bytes += value?.length ?? 0;
    }
  }
  return values;
}

export function nextTurn(runtime: Pick<Runtime, 'soon'>): Promise<void> {
  return new Promise((resolve) => runtime.soon(resolve));
}

async function lookUpInPool(runs: Runs, key: Uint8Array): Promise<Buffer | undefined> {
  const hash = hashKey(key, 0, key.length);
  const prefix = prefixOf(key);
  for (const run of runs) {
    const file = fileFor(run, key, prefix);
    const handle = file?.locate(key, hash);
    const value = handle && (await file?.find(handle, key));
    if (value !== undefined) return value ?? undefined;
  }
  return undefined;
}
