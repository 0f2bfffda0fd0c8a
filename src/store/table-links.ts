/**
 * LevelDB's compaction gives damaged bytes valid checksums, and deletes the table that showed the
 * damage. A hard link, made by TableSet, keeps each table until it is verified again, also across a crash.
 */
import { join } from 'node:path';
import { SerialQueue } from '../base/index.ts';
import { sleepInBackground } from '../runtime/index.ts';
import { StoreDamagedError } from './store.ts';
import type { DamageListener, TableSet } from './table-set.ts';
import { LINK_SUFFIX, replacedTables, type TableFiles, verifyReplacedTable } from './table-verification.ts';

const POLL_MS = 1000;

/** Verifies and frees the replaced tables of an open store, until it finds damage. */
export class ReplacedTables {
  readonly #files: TableFiles;
  readonly #tables: TableSet;
  readonly #stop = new AbortController();
  readonly #passes = new SerialQueue();
  readonly #polling: Promise<void>;

  constructor(files: TableFiles, tables: TableSet, onDamage: DamageListener) {
    this.#files = files;
    this.#tables = tables;
    this.#polling = this.#poll(onDamage);
  }

  /** Runs a pass now. The link to a damaged table stays, so the store cannot be opened again. */
  release(): Promise<void> {
    const { disk, directory } = this.#files;
    return this.#passes.take(async () => {
      for (const name of replacedTables(await disk.list(directory))) {
        this.#stop.signal.throwIfAborted();
        await verifyReplacedTable(this.#files, name);
        await this.#tables.forgetReplaced((table) => table + LINK_SUFFIX === name);
        await disk.remove(join(directory, name));
      }
      if (!this.#tables.runs.some(([table]) => table?.isReplaced)) return;
      const left = new Set(await disk.list(directory));
      await this.#tables.forgetReplaced((table) => !left.has(table) && !left.has(table + LINK_SUFFIX));
    });
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#polling;
  }

  async #poll(onDamage: DamageListener): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      try {
        await sleepInBackground(POLL_MS, signal);
        this.#tables.refresh();
        await this.release();
      } catch (error) {
        // Another failure, such as a lack of descriptors, says nothing about the tables.
        if (error instanceof StoreDamagedError) return onDamage(error);
      }
    }
  }
}

/** Removes links without verifying their tables. */
export async function removeLinks({ disk, directory }: TableFiles, which: 'all' | 'inUse'): Promise<void> {
  const names = await disk.list(directory);
  const kept = new Set(which === 'all' ? [] : replacedTables(names));
  for (const name of names) {
    if (name.endsWith(LINK_SUFFIX) && !kept.has(name)) await disk.remove(join(directory, name));
  }
}
