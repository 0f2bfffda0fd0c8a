/** The items that the grid has loaded. */
import { useEffect, useMemo } from 'preact/hooks';
import { fieldsOf, type Item, jsonOf } from '../api/json.ts';
import { Store, useStore } from '../ui/state.ts';
import { withNamesIn } from './columns.tsx';
import type { ItemAddress, ItemSource, Sort } from './item-source.ts';

/** The browser holds about this much at once. The user then moves on to the next part. */
const PART = { items: 20_000, characters: 50_000_000 };
/** Pages grow with the distance that the user has scrolled. */
const PAGE_SIZE = { min: 100, max: 1000 };

const COLLATOR = new Intl.Collator(undefined, { numeric: true });
/** The column of a NoSQL item's last change. */
export const CHANGED = '_ts';

/** In the browser's time zone, as `2030-01-02 03:04:05`. */
export function formatTime(unixSeconds: number): string {
  return new Date(unixSeconds * 1000).toLocaleString('sv');
}

export interface Entry extends ItemAddress {
  item: Item;
  fields: Item;
}

interface State {
  entries: Entry[];
  /** The fields of the entries, the key's first. */
  names: string[];
  /** The number of items before this part. */
  offset: number;
  characters: number;
  continuation?: string;
  hasMore: boolean;
  isLoading: boolean;
  error?: Error;
}

export function isSameAddress(a: Partial<ItemAddress>, b: Partial<ItemAddress>): boolean {
  return a.id === b.id && a.key === b.key;
}

export class ItemList extends Store<State> {
  readonly source: ItemSource;
  readonly filter: string;
  readonly sort: Sort | undefined;
  /** Counts the restarts, so that the answer to an earlier request is dropped. */
  generation = 0;

  constructor(source: ItemSource, filter: string, sort: Sort | undefined) {
    super({
      entries: [],
      names: source.keyFields,
      offset: 0,
      characters: 0,
      hasMore: true,
      isLoading: false,
    });
    this.source = source;
    this.filter = filter;
    this.sort = sort;
  }

  get isFull(): boolean {
    return this.value.entries.length >= PART.items || this.value.characters >= PART.characters;
  }

  #update(change: Partial<State>): void {
    this.set({ ...this.value, ...change });
  }

  #entryOf(item: Item): Entry {
    const changed = this.source.scope.api === 'sql' && { [CHANGED]: formatTime(Number(item._ts)) };
    return { ...this.source.addressOf(item), item, fields: { ...fieldsOf(item), ...changed } };
  }

  /** Where the API cannot sort, the grid sorts what it has loaded. */
  #sorted(entries: Entry[]): Entry[] {
    if (this.sort === undefined || this.source.canSort) return entries;
    const { column, isDescending } = this.sort;
    const textOf = (value: unknown) => (typeof value === 'string' ? value : (JSON.stringify(value) ?? ''));
    const compare = (a: unknown, b: unknown) =>
      typeof a === 'number' && typeof b === 'number' ? a - b : COLLATOR.compare(textOf(a), textOf(b));
    return entries.sort((a, b) => compare(a.fields[column], b.fields[column]) * (isDescending ? -1 : 1));
  }

  async loadMore(): Promise<void> {
    const { generation } = this;
    const { isLoading, hasMore, continuation, entries: before } = this.value;
    if (isLoading || !hasMore || this.isFull) return;
    this.#update({ isLoading: true, error: undefined });
    try {
      const size = Math.max(PAGE_SIZE.min, Math.min(PAGE_SIZE.max, before.length));
      const page = await this.source.list(this.filter, continuation, size, this.sort);
      if (generation !== this.generation) return;
      const added = page.rows.map((item) => this.#entryOf(item));
      const { entries, names, characters } = this.value;
      this.#update({
        entries: this.#sorted(entries.concat(added)),
        names: withNamesIn(
          names,
          added.map(({ fields }) => fields),
        ),
        characters: page.rows.reduce((sum, item) => sum + jsonOf(item).length, characters),
        continuation: page.continuation,
        hasMore: page.continuation !== undefined,
        isLoading: false,
      });
      if (added.length === 0) await this.loadMore();
    } catch (error) {
      if (generation === this.generation) this.#update({ isLoading: false, error: error as Error });
    }
  }

  /** Starts at the first item, or with `isNext` after the loaded ones. */
  restart(isNext = false): Promise<void> {
    const { offset, entries, continuation } = this.value;
    if (isNext) this.generation++;
    else this.close();
    const start = isNext
      ? { offset: offset + entries.length, continuation }
      : { offset: 0, continuation: undefined };
    this.#update({ ...start, entries: [], characters: 0, hasMore: true, isLoading: false });
    return this.loadMore();
  }

  close(): void {
    this.generation++;
    if (this.value.continuation !== undefined) this.source.release?.(this.value.continuation);
  }

  /** Shows a save in place, so that the user keeps the position in the list. */
  replace(item: Item): void {
    const saved = this.#entryOf(item);
    const entries = this.value.entries.map((entry) => (isSameAddress(entry, saved) ? saved : entry));
    this.#update({ entries, names: withNamesIn(this.value.names, [saved.fields]) });
  }

  drop(isDeleted: (entry: Entry) => boolean): void {
    this.#update({ entries: this.value.entries.filter((entry) => !isDeleted(entry)) });
    if (this.value.entries.length === 0) void this.loadMore();
  }
}

export function useItemList(source: ItemSource, filter: string, sort: Sort | undefined): ItemList {
  const list = useMemo(
    () => new ItemList(source, filter, sort),
    [source.scope.reader, filter, JSON.stringify(sort)],
  );
  useStore(list);
  useEffect(() => {
    void list.loadMore();
    return () => list.close();
  }, [list]);
  return list;
}
