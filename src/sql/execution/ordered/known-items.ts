/**
 * A page of an ordered query may end among long strings or integers whose encoded sort values are equal. Only
 * the items can then tell which came first. So a continuation names the last few items, and any one of them
 * that is unchanged recovers the position.
 */
import { assert, isLong, murmur3x86Hash32 } from '../../../base/index.ts';
import { placesOf } from '../../../index/index.ts';
import type { SortPosition, Value } from '../../../scan/index.ts';
import type { Continuation, EarlierItem, OrderPosition } from '../continuation.ts';
import type { Execution } from '../execution.ts';

export const KNOWN_MAX = 6;

/** The last items of the previous page whose sort keys are unchanged, in order. */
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

/** The hashes by which `knownItems` recognizes the last item and those before it. */
export function marksOf(known: readonly SortPosition[]): Required<Omit<OrderPosition, 'value'>> {
  const [last, ...others] = known.slice(-KNOWN_MAX).reverse();
  assert(last !== undefined, 'a page with rows has a last item');
  return {
    rank: markOf(last.keys),
    before: others
      .filter(({ number }) => number >= 0)
      .map(({ number, keys }) => ({ number, mark: markOf(keys) })),
  };
}

/** A cheap hash of the sort keys, which detects that an item has changed. */
function markOf(keys: readonly Value[]): number {
  const texts = keys.map((key) =>
    typeof key === 'string' ? key.slice(0, MARKED_LENGTH_MAX) : isLong(key) ? String(key) : '',
  );
  return murmur3x86Hash32(Buffer.concat([Buffer.from(texts.join('\0')), ...placesOf(keys)]));
}

const MARKED_LENGTH_MAX = 4_096;
