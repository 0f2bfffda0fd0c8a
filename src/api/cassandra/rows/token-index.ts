/** Pages of the token index, which lists partitions in token order, and the items of each unsorted. */
import type { ScanRequest } from '../../../engine/index.ts';
import {
  cellTimeOf,
  metadataOf,
  NEVER_DELETED,
  rangeDeletionOf,
  TOKEN_PROPERTY,
} from '../../../resource/index.ts';
import type { Table } from '../schema/table.ts';
import { type ItemKey, STATIC_ID } from './keys.ts';
import type { Placed, RingRange } from './ring.ts';
import { type LoadedItem, parseItem } from './row.ts';

/** A partition with more items is read by key, which needs no sorting and no further index entries. */
export const SORTED_ROWS_MAX = 32;

type Items = [LoadedItem, ...LoadedItem[]];

export function byToken(table: Table, { min, max }: RingRange): ScanRequest {
  const path = [TOKEN_PROPERTY];
  const [from, to] = [
    { value: min, isInclusive: true },
    { value: max, isInclusive: false },
  ];
  return { path: table.path, filter: { kind: 'range', path, from, to }, order: [{ path }] };
}

/**
 * The small partitions at the start of a page, each sorted by id. `rest` is the partition that ends them: a
 * large one or, unless `isLast`, the page's last.
 */
export function splitPage(
  bodies: readonly Buffer[],
  load: (body: Buffer) => LoadedItem,
  isLast: boolean,
): { partitions: Items[]; rest: Placed | undefined } {
  const partitions: Items[] = [];
  let isCut = !isLast;
  for (const body of bodies) {
    const loaded = load(body);
    const open = partitions.at(-1);
    if (open?.[0].item._pk !== loaded.item._pk) partitions.push([loaded]);
    else if (open.push(loaded) > SORTED_ROWS_MAX) {
      isCut = true;
      break;
    }
  }
  const rest = isCut ? partitions.pop()?.[0].item : undefined;
  for (const items of partitions)
    if (items.length > 1) items.sort((a, b) => (a.item.id < b.item.id ? -1 : 1));
  return { partitions, rest };
}

/**
 * Whether a partition's static item, which was read by key after the page, gives the rows that the page's own
 * snapshot would. If not, a batch may have come between the two reads.
 */
export function isOfSameSnapshot(staticItem: ItemKey | undefined, items: Readonly<Items>): boolean {
  const [{ item: first }] = items;
  if (first.id === STATIC_ID) return first._etag === staticItem?._etag;
  if (staticItem === undefined) return true;
  // The index does not list a static item that has only tombstones. Usually the rows have a copy of those.
  const isSwept = (loaded: LoadedItem): boolean => {
    const deletedAt = rangeDeletionOf(staticItem, loaded.item.id);
    if (deletedAt === NEVER_DELETED) return true;
    const { deleted = NEVER_DELETED } = metadataOf(
      loaded.kind === 'skimmed' ? parseItem(loaded.body) : loaded.item,
    );
    return deletedAt <= cellTimeOf(deleted);
  };
  return metadataOf(staticItem).empty === true && items.every(isSwept);
}
