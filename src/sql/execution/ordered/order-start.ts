/**
 * Lets the first page of ORDER BY one property begin at its first match. In a queue, the jobs that are done
 * come first in the order, and a walk would otherwise pass them all.
 *
 * A composite index knows that match, if the condition fixes all of its paths but the last, which is the
 * sort property. The page itself still walks the property's index, so its continuation needs no composite.
 */
import { prefixEnd } from '../../../base/index.ts';
import { type CompositeIndex, encodeIndexValue, toldLength } from '../../../index/index.ts';
import { indexedPath } from '../../../scan/index.ts';
import { compositePart, flipped } from '../../planner/composite-access.ts';
import type { OrderPlan } from '../../planner/plan.ts';
import type { Execution } from '../execution.ts';

const MISSING = encodeIndexValue(undefined);

/** The plan without the entries that come before the first match. Undefined if no item matches. */
export async function fromFirstMatch(
  { source, meter }: Execution,
  plan: OrderPlan,
  composites: readonly CompositeIndex[],
): Promise<OrderPlan | undefined> {
  for (const index of composites) {
    const last = index.parts.at(-1);
    if (last === undefined || index.isComing === true || !indexedPath(last.path).id.equals(plan.pathId))
      continue;
    const part = compositePart(index, plan.rest);
    if (part?.terms.length !== index.parts.length - 1 || !part.terms.every(({ isPoint }) => isPoint))
      continue;
    const reverse = last.isDescending !== plan.key.isDescending;
    const cursor = source.scanIndex({ pathId: index.id, range: part.range, reverse });
    let entry: Buffer | undefined;
    try {
      entry = (await cursor.next(1))[0]?.value;
    } finally {
      await cursor.close();
    }
    if (entry === undefined) return undefined;
    await meter.read(1);
    if (toldLength(entry, index) !== undefined) return plan;
    const place = entry.subarray(part.range.from.length);
    return beginningAt(plan, last.isDescending ? flipped(place) : Buffer.from(place));
  }
  return plan;
}

function beginningAt(plan: OrderPlan, value: Buffer): OrderPlan | undefined {
  if (value.equals(MISSING)) return plan;
  const { from, to } = plan.range;
  const end = prefixEnd(value) ?? to;
  const range = plan.key.isDescending
    ? { from, to: Buffer.compare(end, to) < 0 ? end : to }
    : { from: value.compare(from) > 0 ? value : from, to };
  if (Buffer.compare(range.from, range.to) >= 0) return undefined;
  return { ...plan, range, withMissing: plan.withMissing && plan.key.isDescending };
}
