/**
 * Keeps the evidence of damage that a compaction would destroy.
 *
 * LevelDB's compaction copies records from old files (*tables*) into new ones without verifying them. That
 * gives damaged bytes valid checksums, and then deletes the table that showed the damage. So `TableSet` makes
 * a hard link to every table. Once LevelDB has deleted (*replaced*) a table, this file verifies it through
 * the link, and only then removes the link. The link also survives a crash.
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
