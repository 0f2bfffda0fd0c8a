/**
 * The collections that one transaction creates. Each exists at once, but is *provisional*: only this
 * transaction sees it, until the commit publishes it or an abort deletes it (provisionals.ts). Its `Creation`
 * records the owner and the stage: `open`, then `writing` while the writes commit, or `committed` if the
 * transaction has none.
 */
import type { Collection, Creation } from '../catalog/collection.ts';
import type { Services } from '../operation.ts';

export class Creations {
  /** The services of the transaction's statements, whose catalog shows these collections. */
  readonly services: Services;
  readonly #creation: Creation;
  readonly #rids = new Set<string>();
  #isEnded = false;
  #discarding: Promise<void> | undefined;

  /** `id` is unique to the transaction. */
  constructor(services: Services, id: string, commit: Pick<Creation, 'session' | 'sequence'>) {
    const [{ catalog, provisionals }, { session, sequence }] = [services, commit];
    const creation = { session, sequence, owner: provisionals.ownerOf(id), stage: 'open' } as const;
    const onCreated = ({ record }: Collection) => {
      this.#rids.add(record.rid);
      if (this.#isEnded) this.end(false);
    };
    this.#creation = creation;
    this.services = { ...services, catalog: catalog.seenBy({ creation, onCreated }) };
    provisionals.running.add(creation.owner);
  }

  has({ record }: Collection): boolean {
    return this.#rids.has(record.rid);
  }

  /** Whether another client has taken the name of one of these collections, and so deleted it. */
  get isOvertaken(): boolean {
    return [...this.#rids].some((rid) => this.services.catalog.byRid(rid) === undefined);
  }

  /** After an abort, resolves when the transaction's collections have been deleted. */
  get discarded(): Promise<void> | undefined {
    return this.#discarding;
  }

  /**
   * Marks the collections as committing. Call it before the writes commit.
   * @throws MongoError `WriteConflict`
   */
  prepare(hasWrites: boolean): Promise<void> | undefined {
    if (this.#rids.size === 0) return undefined;
    const stage = hasWrites ? 'writing' : 'committed';
    return this.services.provisionals.prepare({ ...this.#creation, stage }, this.#rids);
  }

  end(mayHaveCommitted: boolean): void {
    const { provisionals, onFault } = this.services;
    const { owner } = this.#creation;
    this.#isEnded = true;
    provisionals.running.delete(owner);
    if (!mayHaveCommitted && this.#rids.size > 0) this.#discarding = provisionals.abort(owner).catch(onFault);
  }
}
