/**
 * The decoded forms of the rows with long collections that a node has written last. A row is one item, so
 * without them a write of one element would parse and print all the others.
 */
import { memoryCap, WeightedCache } from '../../../base/index.ts';
import { type CellRow, isCompletionOf } from '../../../resource/index.ts';
import type { Node } from '../request.ts';
import type { ItemKey } from './keys.ts';
import type { Blocks } from './row-text.ts';

/** One version of a row in all its forms. Requests share it, so nothing in it may change. */
export interface RecentRow {
  /** Without system properties, like `item`. */
  readonly text: Buffer;
  readonly blocks: Blocks;
  readonly item: ItemKey;
  readonly row: CellRow;
}

/** An item starts with its key, so this much tells most rows apart. */
const HEAD_BYTES = 256;
/** No row with a long collection is smaller. */
const TEXT_BYTES_MIN = 1024;
/** The heap of all forms of a row is at most about this many times its text. */
const BYTES_PER_TEXT_BYTE = 8;

const CACHES = new WeakMap<Node, WeightedCache<string, RecentRow>>();

const nameOf = (text: Buffer): string => text.toString('latin1', 0, HEAD_BYTES);

/** Undefined unless exactly this stored item is kept. */
export function recentRowOf(node: Node, body: Buffer): RecentRow | undefined {
  const recent = body.length < TEXT_BYTES_MIN ? undefined : CACHES.get(node)?.get(nameOf(body));
  return recent && isCompletionOf(body, recent.text) ? recent : undefined;
}

/** The write need not commit: `recentRowOf` compares the bytes. */
export function keepRow(node: Node, recent: RecentRow, replaced: RecentRow | undefined): void {
  const cache = CACHES.get(node) ?? new WeightedCache<string, RecentRow>(memoryCap('recentRows'));
  CACHES.set(node, cache);
  if (replaced !== undefined) cache.delete(nameOf(replaced.text));
  cache.set(nameOf(recent.text), recent, BYTES_PER_TEXT_BYTE * recent.text.length);
}
