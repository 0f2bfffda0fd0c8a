/** Knows which keys of a store lie in damaged blocks. Damage ends when no run has those keys any more. */
import { compareBytes } from '../base/index.ts';
import type { Cancel } from '../runtime/index.ts';
import type { RunFile } from './files/run-file.ts';
import { ALL_KEYS, intersection, type KeyRange, type Runs, type SortedRun } from './runs.ts';
import { type StoreDamage, StoreDamagedError } from './store.ts';

export class DamageMap {
  /** For each file, by the offset of the block. Damage to the whole file has no offset. */
  readonly #found = new Map<RunFile, Map<number | undefined, StoreDamage>>();
  readonly #listeners = new Set<() => void>();

  has(file: RunFile): boolean {
    return this.#found.has(file);
  }

  /** Call it when the store no longer has the file. */
  forget(file: RunFile): void {
    this.#found.delete(file);
  }

  onGrown(listener: () => void): Cancel {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  note(file: RunFile, { message, place }: StoreDamagedError): void {
    const known = this.#found.get(file) ?? new Map<number | undefined, StoreDamage>();
    if (known.has(place?.offset)) return;
    const finding = message.replace(file.name, () => file.folder.pathOf(file.name));
    this.#found.set(file, known.set(place?.offset, { ...keysAt(file, place?.offset), finding }));
    // Not at once: the read may be in the middle of a change that a listener would interrupt.
    void Promise.resolve().then(() => {
      for (const listener of this.#listeners) listener();
    });
  }

  /** The damage that a reader of `runs` can meet. */
  within(runs: Runs): StoreDamage[] {
    return this.#found.size === 0 ? [] : runs.flatMap((run) => this.#of(run));
  }

  /** The runs that are newer than every damaged one. A compaction of them meets no known damage. */
  newerThanDamage(runs: Runs): Runs {
    const first = this.#found.size === 0 ? -1 : runs.findIndex((run) => this.#of(run).length > 0);
    return first < 0 ? runs : runs.slice(0, first);
  }

  #of({ extents }: SortedRun): StoreDamage[] {
    return extents.flatMap((extent) =>
      [...(this.#found.get(extent.file)?.values() ?? [])]
        .map((damage) => ({ ...damage, ...intersection(damage, extent) }))
        .filter(({ from, to }) => compareBytes(from, to) < 0),
    );
  }
}

/** Every read that needs the block at `offset` overlaps this range. */
function keysAt(file: RunFile, offset: number | undefined): KeyRange {
  try {
    const { after, last } = offset === undefined ? {} : file.fencesAround(offset);
    return { from: after ?? ALL_KEYS.from, to: last ? Buffer.concat([last, Buffer.of(0)]) : ALL_KEYS.to };
  } catch (error) {
    if (error instanceof StoreDamagedError) return ALL_KEYS;
    throw error;
  }
}
