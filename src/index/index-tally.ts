/**
 * Adds up the size and use of each index of a policy. An entry holds only a hash of its path, so the paths
 * below a wildcard are learned from sampled items. `/*` is divided by top-level property.
 */
import { isNested, type Json } from '../base/index.ts';
import { type IndexingPolicy, splitPath } from '../resource/index.ts';
import { compileComposites } from './composite.ts';
import type { Indexer } from './indexer.ts';
import {
  ARRAY_ELEMENT,
  GEOMETRY_CELLS,
  PATH_ID_BYTES,
  type PathSegment,
  type PathStep,
  pathId,
  TEXT_LENGTH,
  TEXT_REPEATS,
  TEXT_WORDS,
} from './path-id.ts';
import { parseIndexPath } from './path-rules.ts';

export type IndexFigures = {
  /** `other` stands for the paths that the sample lacks, or that are too many to list. */
  readonly kind: 'range' | 'composite' | 'fullText' | 'spatial' | 'vector' | 'other';
  readonly path: string;
  entries: number;
  /** Of the entries before compression. */
  bytes: number;
  uses: number;
};

/** The bytes of an entry that hold its item's number. */
const NUMBER_BYTES = 4;
const PROPERTIES_MAX = 200;
/** Bounds the work of learning the paths of one item. */
const VALUES_MAX = 2000;
const PATHS_MAX = 10_000;

const idOf = (segments: readonly PathSegment[]) => pathId(segments).toString('latin1');
const textOf = (names: readonly string[]) =>
  names.map((name) => `/${/^\w+$/.test(name) ? name : JSON.stringify(name)}`).join('');

export class IndexTally {
  readonly #indexer: Indexer;
  readonly #rows: IndexFigures[] = [];
  readonly #other: IndexFigures = { kind: 'other', path: '', entries: 0, bytes: 0, uses: 0 };
  /** The index that has the entries of a path id. */
  readonly #owners = new Map<string, IndexFigures>();
  /** The index that has the paths below a path id. */
  readonly #subtrees = new Map<string, IndexFigures>();
  /** A search reads these beside the words of a full-text index, so they add no use. */
  readonly #auxiliary = new Set<string>();
  #propertyCount = 0;

  /** `derivedNames` has the name under which each computed property is indexed. */
  constructor(policy: IndexingPolicy, indexer: Indexer, derivedNames?: ReadonlyMap<PathStep, string>) {
    this.#indexer = indexer;
    if (policy.indexingMode === 'none') return;
    for (const { path } of policy.includedPaths) {
      const { segments, isSubtree } = parseIndexPath(path);
      if (segments[0] === undefined) continue;
      const derived = derivedNames?.get(segments[0]);
      const paths: PathStep[][] = derived === undefined ? [] : [[derived], [derived, ARRAY_ELEMENT]];
      const row = this.#add('range', path, [segments, ...paths].map(idOf));
      if (isSubtree) this.#subtrees.set(idOf(segments), row);
    }
    for (const parts of policy.compositeIndexes ?? []) {
      const ids = compileComposites({ ...policy, compositeIndexes: [parts] }).map(({ id }) =>
        id.toString('latin1'),
      );
      const names = parts.map(({ path, order }) => `${path} ${order === 'descending' ? 'DESC' : 'ASC'}`);
      this.#add('composite', names.join(', '), ids);
    }
    for (const { path } of policy.fullTextIndexes ?? []) {
      const names = splitPath(String(path));
      const counts = [idOf([...names, TEXT_LENGTH]), idOf([...names, TEXT_REPEATS])];
      for (const id of counts) this.#auxiliary.add(id);
      this.#add('fullText', String(path), [idOf([...names, TEXT_WORDS]), ...counts]);
    }
    for (const { path } of policy.spatialIndexes ?? [])
      this.#add('spatial', String(path), [idOf([...parseIndexPath(String(path)).segments, GEOMETRY_CELLS])]);
    for (const { path, id } of indexer.vectors) this.#add('vector', textOf(path), [id.toString('latin1')]);
  }

  /** Adds a sampled item that stands for `weight` items. */
  addItem(text: Buffer, weight: number): void {
    this.#learn(JSON.parse(text.toString()));
    const addEntry = (id: string, bytes: number) => {
      const row = this.#owners.get(id) ?? this.#other;
      row.entries += weight;
      row.bytes += weight * (bytes + NUMBER_BYTES);
    };
    for (const term of this.#indexer.termsOf(text).texts())
      addEntry(term.slice(0, PATH_ID_BYTES), term.length);
    for (const { id, codeOf, codec } of this.#indexer.vectors)
      if (codeOf(text) !== undefined) addEntry(id.toString('latin1'), codec.bytes);
  }

  /** Takes counts by path id. Call it after the items, which name the paths. */
  addUses(counts: ReadonlyMap<string, number>): void {
    for (const [id, count] of counts)
      if (!this.#auxiliary.has(id)) (this.#owners.get(id) ?? this.#other).uses += count;
  }

  figures(): IndexFigures[] {
    const rows = this.#other.entries + this.#other.uses > 0 ? [...this.#rows, this.#other] : this.#rows;
    return rows.map((row) => ({ ...row, entries: Math.round(row.entries), bytes: Math.round(row.bytes) }));
  }

  #add(kind: IndexFigures['kind'], path: string, ids: readonly string[]): IndexFigures {
    const row = { kind, path, entries: 0, bytes: 0, uses: 0 };
    this.#rows.push(row);
    for (const id of ids) this.#owners.set(id, row);
    return row;
  }

  /** Breadth first, so that a long array does not hide the properties after it. */
  #learn(item: Json): void {
    const queue: { value: Json; path: PathStep[]; above?: IndexFigures | undefined }[] = [
      { value: item, path: [] },
    ];
    for (const { value, path, above } of queue) {
      const id = idOf(path);
      const subtree = this.#subtrees.get(id) ?? above;
      if (!this.#owners.has(id) && this.#owners.size < PATHS_MAX && this.#indexer.coverage(path).indexed)
        this.#owners.set(id, subtree ?? this.#ofProperty(String(path[0])));
      if (!isNested(value)) continue;
      const room = VALUES_MAX - queue.length;
      const children: [PathStep, Json][] = Array.isArray(value)
        ? value.slice(0, room).flatMap((one, at) => (at === 0 || isNested(one) ? [[ARRAY_ELEMENT, one]] : []))
        : Object.entries(value).slice(0, room);
      for (const [step, child] of children)
        queue.push({ value: child, path: [...path, step], above: subtree });
    }
  }

  #ofProperty(name: string): IndexFigures {
    const id = idOf([name]);
    if (!this.#subtrees.has(id) && this.#propertyCount++ < PROPERTIES_MAX)
      this.#subtrees.set(id, this.#add('range', `${textOf([name])}/*`, []));
    return this.#subtrees.get(id) ?? this.#other;
  }
}

/** Adds the figures of the same index in several shards. */
export function sumOfFigures(rows: readonly IndexFigures[]): IndexFigures[] {
  const sums = new Map<string, IndexFigures>();
  for (const row of rows) {
    const sum = sums.get(row.kind + row.path);
    if (sum === undefined) sums.set(row.kind + row.path, { ...row });
    else for (const name of ['entries', 'bytes', 'uses'] as const) sum[name] += row[name];
  }
  return [...sums.values()];
}
