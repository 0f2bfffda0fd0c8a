/**
 * The profiler's settings and entries on one node, by database. Like MongoDB's they are not replicated. They
 * stay in memory, so that profiling writes nothing and costs no request units.
 */
import { type Doc, decodeDocument } from '../bson/index.ts';

const BYTES_DEFAULT = 1 << 20;

export interface ProfileSettings {
  /** 0 records nothing, 1 the slow commands or those that match `filter`, and 2 all. */
  readonly level: number;
  readonly slowMs: number;
  readonly sampleRate: number;
  /** BSON, because the nodes of a region send each other the settings. */
  readonly filter: Buffer | undefined;
}

/** Every node of the region applies a change. */
export type ProfileChange =
  | { readonly kind: 'set'; readonly settings: ProfileSettings }
  | { readonly kind: 'create'; readonly bytesMax: number }
  | { readonly kind: 'drop' | 'dropDatabase' };

/** The entries of one `system.profile` as BSON, the oldest first. */
interface Entries {
  readonly all: Buffer[];
  readonly bytesMax: number;
  bytes: number;
}

export class Profiler {
  readonly #settings = new Map<string, ProfileSettings>();
  readonly #entries = new Map<string, Entries>();

  /** Undefined if no client has changed them. */
  settingsOf(database: string): ProfileSettings | undefined {
    return this.#settings.get(database);
  }

  /** The cap of the database's `system.profile`; undefined if it has none. */
  bytesMaxOf(database: string): number | undefined {
    return this.#entries.get(database)?.bytesMax;
  }

  entriesOf(database: string): readonly Buffer[] {
    return this.#entries.get(database)?.all ?? [];
  }

  apply(database: string, change: ProfileChange): void {
    if (change.kind === 'set') {
      this.#settings.set(database, change.settings);
      if (change.settings.level > 0) this.#create(database, BYTES_DEFAULT);
    } else if (change.kind === 'create') this.#create(database, change.bytesMax);
    else {
      this.#entries.delete(database);
      if (change.kind === 'dropDatabase') this.#settings.delete(database);
    }
  }

  #create(database: string, bytesMax: number): void {
    if (!this.#entries.has(database)) this.#entries.set(database, { all: [], bytesMax, bytes: 0 });
  }

  add(database: string, entry: Buffer): void {
    const entries = this.#entries.get(database);
    if (entries === undefined) return;
    // A small buffer is part of a shared pool, which an entry must not keep alive.
    entries.all.push(Buffer.from(new Uint8Array(entry).buffer));
    entries.bytes += entry.length;
    while (entries.bytes > entries.bytesMax && entries.all.length > 1)
      entries.bytes -= entries.all.shift()?.length ?? 0;
  }
}

export function filterOf({ filter }: ProfileSettings): Doc | undefined {
  return filter && decodeDocument(filter);
}
