import { isDeepStrictEqual } from 'node:util';
import type { VectorRule } from '../../index/index.ts';
import type { Nearest, NearestRequest } from '../../scan/index.ts';
import type { IndexUses } from '../indexing/index-uses.ts';
import type { VectorViews } from '../indexing/vector-views.ts';
import { type SnapshotParts, snapshotCodes } from './snapshot-codes.ts';

/** The vector searches of a query's snapshot. A search or a load may read it after the query has ended. */
export class SnapshotVectors {
  readonly #parts: Omit<SnapshotParts, 'keepFor'>;
  readonly #uses: IndexUses;
  readonly #views: VectorViews | undefined;
  #search: { readonly ticket: string | undefined; readonly answer: Promise<Nearest | undefined> } | undefined;
  /** A vector index that is being loaded from this snapshot. */
  #loading: Promise<unknown> | undefined;

  /** Without `views`, it leaves all searches to the caller. */
  constructor(views: VectorViews | undefined, uses: IndexUses, parts: Omit<SnapshotParts, 'keepFor'>) {
    this.#views = views;
    this.#uses = uses;
    this.#parts = parts;
  }

  async nearest(rules: readonly VectorRule[], request: NearestRequest): Promise<Nearest | undefined> {
    const rule = rules.find(({ path }) => isDeepStrictEqual(path, request.path));
    if (rule?.codec.kind.dimensions !== request.vector.length || this.#views === undefined) return undefined;
    const codes = snapshotCodes(rule, {
      ...this.#parts,
      keepFor: (work) => {
        this.#loading = Promise.allSettled([this.#loading, work]);
      },
    });
    if (this.#search === undefined) this.#uses.add(rule.id.toString('latin1'));
    const { ticket } = request;
    if (ticket === undefined || this.#search?.ticket !== ticket)
      this.#search = { ticket, answer: this.#views.nearest(codes, rule, request) };
    return ticket === undefined ? this.#search.answer : this.#views.briefly(this.#search.answer);
  }

  closeSnapshot(): Promise<void> {
    const { snapshot } = this.#parts;
    const close = async () => {
      // The query does not wait for a load. A store that fails to close a snapshot reports that by itself.
      if (this.#loading === undefined) await snapshot.close();
      else this.#loading.then(() => snapshot.close()).catch(() => undefined);
    };
    // A pending search still reads the snapshot.
    return this.#search?.answer.then(close, close) ?? close();
  }
}
