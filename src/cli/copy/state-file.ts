/** The progress of a copy, kept in a file so that the next run can resume. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { renameFileBlocking } from '../../runtime/index.ts';
import { CommandError, messageOf } from '../terminal.ts';

/** A span of effective partition keys whose changes before `etag` the target has acknowledged. */
export interface Position {
  readonly min: string;
  readonly max: string;
  /** Undefined at the beginning of the feed. */
  etag?: string | undefined;
}

/** An item that the target refused. `key` is the text of its partition key. */
export interface RefusedItem {
  readonly id: string;
  readonly key: string;
}

export interface ContainerState {
  /** Distinguishes this source and target from earlier containers with the same names; see `pairOf`. */
  pair: string;
  /** Together they cover the whole key space. */
  positions: Position[];
  /** The same in the feed of all versions, once a run has tried that. There, no `etag` means now. */
  deletes?: Position[];
  refused: RefusedItem[];
  /** The names of the parts of the source's schema, as they were last seen. */
  parts?: string[];
}

const FORMAT = 'orrery-copy-1';
/** The least time between two saves by `saveSoon`, since each blocks the process for a sync. */
const SAVE_DELAY_MS = 1000;

export class StateFile {
  readonly path: string;
  /** By `DATABASE/CONTAINER`. */
  readonly containers: Map<string, ContainerState>;
  #savedMs = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;

  /** @throws CommandError when the file holds something else. */
  constructor(path: string) {
    this.path = path;
    this.containers = new Map(Object.entries(readState(path)));
  }

  /**
   * Saves now, or after a delay if the last save was recent. A stale file only makes the next run repeat some
   * items.
   */
  saveSoon(): void {
    if (performance.now() - this.#savedMs >= SAVE_DELAY_MS) this.save();
    else this.#timer ??= setTimeout(() => this.#saveLate(), SAVE_DELAY_MS);
  }

  #saveLate(): void {
    try {
      this.save();
    } catch {
      // A timer has no caller to report to. The next `saveSoon` fails in the same way, and throws.
    }
  }

  /** Replaces the file in one step, so that a killed process leaves the old state or the new. */
  save(): void {
    this.#cancel();
    const text = JSON.stringify({ format: FORMAT, containers: Object.fromEntries(this.containers) });
    try {
      writeFileSync(`${this.path}.partial`, `${text}\n`, { flush: true });
      renameFileBlocking(`${this.path}.partial`, this.path);
    } catch (error) {
      throw new CommandError(
        `cannot write ${this.path} (${Object(error).code}); give another file with --state`,
      );
    }
    this.#savedMs = performance.now();
  }

  #cancel(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  remove(): void {
    this.#cancel();
    rmSync(this.path, { force: true });
  }
}

function readState(path: string): Record<string, ContainerState> {
  try {
    const { format, containers } = JSON.parse(readFileSync(path, 'utf8'));
    if (format === FORMAT) return containers;
  } catch (error) {
    if (Object(error).code === 'ENOENT') return {};
    if (Object(error).syscall !== undefined)
      throw new CommandError(`cannot read ${path}: ${messageOf(error)}`);
  }
  throw new CommandError(`${path} is not the state of a copy; delete it, or give another file with --state`);
}
