/**
 * Follows a container's feed of all versions, and repeats its deletes in the target. The other feed brings
 * the writes, in no order with these. So an item is deleted only if the source still lacks it.
 */

import pLimit from 'p-limit';
import { childOf, type JsonObject, parseExact, plainScalar } from '../../base/index.ts';
import { type PartitionKeyDefinition, splitPath } from '../../resource/index.ts';
import { type KeyRange, keyText } from '../data/partition-keys.ts';
import { describeRefusal, QUERY_HEADERS, Refusal, type SqlClient } from '../data/sql-client.ts';
import { printable } from '../terminal.ts';
import { cutAtRanges, type Outcome, PAGE_ITEMS, pageHeaders, TURN_MS } from './feed-position.ts';
import type { ContainerState, Position, StateFile } from './state-file.ts';
import type { Placed, TargetItems } from './target-items.ts';

interface Parts {
  readonly source: SqlClient;
  /** `dbs/d/colls/c`. */
  readonly link: string;
  readonly sourceDefinition: PartitionKeyDefinition;
  readonly isRekeyed: boolean;
  readonly items: TargetItems;
  readonly state: ContainerState;
  readonly stateFile: StateFile;
  readonly note: (message: string) => void;
  readonly gap: (message: string) => void;
  readonly onDeleted: (count: number) => void;
}

const MODE = { 'a-im': 'Full-Fidelity Feed', 'x-ms-cosmos-changefeed-wire-format-version': '2021-09-15' };
const CHECKS_AT_A_TIME = 16;

/** Whether earlier runs have copied items, and left no position from which to follow their deletes. */
export function missesDeletes({ positions, deletes }: ContainerState): boolean {
  const isPlaced = ({ etag }: Position): boolean => etag !== undefined;
  return positions.some(isPlaced) && deletes?.every(isPlaced) !== true;
}

export class DeleteFeed {
  readonly #parts: Parts;
  readonly #checks = pLimit(CHECKS_AT_A_TIME);
  #isAvailable = true;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Whether some range has yet to learn where "now" is. */
  get isUnplaced(): boolean {
    return this.#isAvailable && (this.#parts.state.deletes?.some(({ etag }) => etag === undefined) ?? true);
  }

  /** Reads each range for one time slice. */
  async advance(ranges: readonly KeyRange[]): Promise<Outcome> {
    const { state } = this.#parts;
    if (!this.#isAvailable) return 'caught-up';
    const pieces = cutAtRanges(state.deletes ?? [{ min: '', max: 'FF' }], ranges);
    state.deletes = pieces.map(({ position }) => position);
    const outcomes: Outcome[] = [];
    for (const { position, range } of pieces)
      if (this.#isAvailable) outcomes.push(await this.#read(position, range));
    return outcomes.includes('gone') ? 'gone' : outcomes.includes('behind') ? 'behind' : 'caught-up';
  }

  async #read(position: Position, range: KeyRange): Promise<Outcome> {
    const { source, link, stateFile, note, gap } = this.#parts;
    for (const startMs = performance.now(); performance.now() - startMs < TURN_MS;) {
      const headers = { ...MODE, ...pageHeaders(position, range, position.etag ?? '*') };
      const page = await source.send({ method: 'GET', path: `${link}/docs`, headers });
      if (page.status === 410) return 'gone';
      if (page.status === 400 && position.etag === undefined) {
        this.#isAvailable = false;
        note('deletes are not copied, because the source has no feed of all versions; --verify lists them');
        return 'caught-up';
      }
      if (page.status === 400) {
        gap(`some deletes may be missed, and --verify lists them: ${describeRefusal(page)}`);
        position.etag = undefined;
        continue;
      }
      if (page.status >= 400) throw new Refusal(page.status, describeRefusal(page));
      const changes = page.status === 304 ? [] : (Object(parseExact(page.text)).Documents as JsonObject[]);
      const metadata = changes.map((change): JsonObject => Object(change.metadata));
      await this.#delete(metadata.filter(({ operationType }) => operationType === 'delete'));
      if (position.etag !== page.headers.etag) {
        position.etag = page.headers.etag;
        stateFile.saveSoon();
      }
      // Under steady writes no 304 may ever come.
      const isAtEnd = changes.length < PAGE_ITEMS && metadata.at(-1)?.lsn === Number(page.headers.lsn);
      if (page.status === 304 || isAtEnd) return 'caught-up';
    }
    return 'behind';
  }

  async #delete(deletes: readonly JsonObject[]): Promise<void> {
    const { sourceDefinition, isRekeyed, items, onDeleted } = this.#parts;
    const names = sourceDefinition.paths.map((path) => splitPath(path).join('/'));
    const known: Placed[] = [];
    const sought: Omit<Placed, 'key'>[] = [];
    for (const { id, partitionKey } of deletes) {
      const sourceKey = names.map((name) => plainScalar(childOf(partitionKey, name)));
      if (isRekeyed || partitionKey === undefined) sought.push({ id: String(id), sourceKey });
      else known.push({ id: String(id), sourceKey, key: sourceKey });
    }
    const copies = [...known, ...(await items.find(sought))];
    const exist = await Promise.all(copies.map((copy) => this.#checks(() => this.#isInSource(copy))));
    onDeleted(await items.remove(copies.filter((_, at) => !exist[at])));
  }

  /** A query, because an id may have characters that a path cannot hold. */
  async #isInSource({ id, sourceKey }: Placed): Promise<boolean> {
    const { source, link, sourceDefinition } = this.#parts;
    const key = printable(keyText(sourceDefinition, sourceKey), /[^ -~]/g);
    const headers = { ...QUERY_HEADERS, 'x-ms-documentdb-partitionkey': key };
    const body = JSON.stringify({
      query: 'SELECT VALUE 1 FROM c WHERE c.id = @id',
      parameters: [{ name: '@id', value: id }],
    });
    for await (const page of source.pages({ method: 'POST', path: `${link}/docs`, headers, body }))
      if (JSON.parse(page).Documents.length > 0) return true;
    return false;
  }
}
