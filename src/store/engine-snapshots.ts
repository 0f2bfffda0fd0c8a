import type { ClassicLevel } from 'classic-level';

type Level = ClassicLevel<Uint8Array, Uint8Array>;

export interface EngineSnapshot {
  readonly snapshot: ReturnType<Level['snapshot']>;
  users: number;
}

/** Between two writes, all readers share one snapshot of LevelDB: making one costs as much as a lookup. */
export class EngineSnapshots {
  readonly #level: Level;
  /** The shared snapshot. This field counts as one of its users. */
  #current: EngineSnapshot | undefined;
  #writes = 0;

  constructor(level: Level) {
    this.#level = level;
  }

  /** A snapshot of the current state. The caller must `release` it. */
  take(): EngineSnapshot {
    if (this.#writes > 0) return { snapshot: this.#level.snapshot(), users: 1 };
    this.#current ??= { snapshot: this.#level.snapshot(), users: 1 };
    this.#current.users++;
    return this.#current;
  }

  release(taken: EngineSnapshot): Promise<void> | undefined {
    return --taken.users === 0 ? taken.snapshot.close() : undefined;
  }

  /** Runs a write. It may take effect at any moment, so no snapshot is shared until it ends. */
  async during(write: () => Promise<void>): Promise<void> {
    const outdated = this.#current;
    this.#current = undefined;
    this.#writes++;
    try {
      await Promise.all([outdated && this.release(outdated), write()]);
    } finally {
      this.#writes--;
    }
  }
}
