/**
 * Where a page of an ordered query ended among strings or longs that are alike in all that a continuation
 * has of them. Only items tell which of those came before: it names the last few, and one that is still as it
 * was is enough.
 */
import { assert, isLong, murmur3x86Hash32 } from '../../base/index.ts';
import { placesOf } from '../../index/index.ts';
import type { SortPosition, Value } from '../../scan/index.ts';
import type { Continuation, EarlierItem, OrderPosition } from './continuation.ts';
import type { Execution } from './execution.ts';

export const KNOWN_MAX = 6;

/** Items that the page before gave last and that are still as they were, in order. */
export async function knownItems(
  execution: Execution,
  { after, order }: Continuation,
): Promise<SortPosition[]> {
  if (order === undefined) return [];
  const { compiled, frame } = execution;
  const named: readonly EarlierItem[] = [{ number: after, mark: order.rank }, ...(order.before ?? [])];
  // The position of a resume filter may lie before the first item.
  const given = named.filter(({ number }) => number >= 0);
  const items = await execution.load(given.map(({ number }) => number));
  const known: SortPosition[] = [];
  for (const [i, { number, mark }] of given.entries()) {
    const item = items[i];
    if (item === undefined) continue;
    const keys = await execution.evaluate(() =>
      execution.admit(item, { isExact: true, isConfined: true, isParsed: true })
        ? compiled.order.map((key) => key.evaluate(frame))
        : undefined,
    );
    if (keys !== undefined && markOf(keys) === mark) known.unshift({ number, keys });
  }
  return known;
}

/** By what they are known again: the last one, and those before it. */
export function marksOf(known: readonly SortPosition[]): Required<Omit<OrderPosition, 'value'>> {
  const [last, ...others] = known.slice(-KNOWN_MAX).reverse();
  assert(last !== undefined, 'a page that gave something gave an item last');
  return {
    rank: markOf(last.keys),
    before: others
      .filter(({ number }) => number >= 0)
      .map(({ number, keys }) => ({ number, mark: markOf(keys) })),
  };
}

/** Tells whether an item has the keys that it had, in no time. */
function markOf(keys: readonly Value[]): number {
  const texts = keys.map((key) =>
    typeof key === 'string' ? key.slice(0, MARKED_LENGTH_MAX) : isLong(key) ? String(key) : '',
  );
  return murmur3x86Hash32(Buffer.concat([Buffer.from(texts.join('\0')), ...placesOf(keys)]));
}

const MARKED_LENGTH_MAX = 4_096;
