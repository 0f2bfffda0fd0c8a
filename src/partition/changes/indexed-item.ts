import { ByteReader, ByteWriter } from '../../base/index.ts';
import { type Dot, type Origin, VersionVector } from '../../causality/index.ts';

/** An origin's last writes of an item, if they are idle updates that all kept one etag. */
interface IdleRun {
  readonly etag: string;
  /** The origin's write before them, or 0. Readers skip the run, so that write stays in the index. */
  readonly after: number;
}

/** The writes of one item that the change index holds: one for each origin, or two with an `IdleRun`. */
export class IndexedItem {
  readonly last: VersionVector;
  #runs: Map<Origin, IdleRun> | undefined;

  constructor(stored: Buffer | undefined) {
    const reader = stored && new ByteReader(stored);
    this.last = reader ? VersionVector.decode(reader) : new VersionVector();
    while (reader !== undefined && reader.remaining > 0)
      this.#begin(reader.uint(), { etag: reader.string(), after: reader.uint() });
  }

  /** Returns the numbers of the origin's writes that leave the index; 0 stands for none. */
  add({ origin, n }: Dot, keptEtag: string | undefined): number[] {
    const previous = this.last.get(origin);
    const run = this.#runs?.get(origin);
    this.last.advance(origin, n);
    if (keptEtag === run?.etag) return [previous];
    if (keptEtag === undefined) this.#runs?.delete(origin);
    else this.#begin(origin, { etag: keptEtag, after: previous });
    return [run?.after ?? 0, keptEtag === undefined ? previous : 0];
  }

  #begin(origin: Origin, run: IdleRun): void {
    this.#runs ??= new Map();
    this.#runs.set(origin, run);
  }

  *dots(): Generator<Dot> {
    for (const [origin, n] of this.last.entries()) yield { origin, n };
    for (const [origin, { after }] of this.#runs ?? []) if (after > 0) yield { origin, n: after };
  }

  encode(): Buffer {
    const writer = new ByteWriter(16);
    this.last.encode(writer);
    for (const [origin, { etag, after }] of this.#runs ?? []) writer.uint(origin).string(etag).uint(after);
    return writer.take();
  }
}
