import type { OperationRecord } from '../checks/client-history.ts';
import { itemValue } from '../checks/item-value.ts';
import type { Ledger } from '../checks/ledger.ts';
import type { ModelPut } from '../checks/reference.ts';
import type { Violations } from '../checks/violations.ts';
import type { ClientRequest } from '../environment/region-under-test.ts';
import type { SeededRandom } from '../environment/seeded-random.ts';
import { isList } from './lists.ts';

/*
 * What patches do. All do the same few things; in some worlds each does one more, to an object or to what is
 * in it, so that every kind of operation meets every other one above, at and below its own path.
 */

/** A member of every body in such worlds. A patch is refused when another has taken away what it needs. */
export const BOX = { box: { label: '', sum: 0 } } as const;

const SHAPES = {
  setParent: (value) => ({ op: 'set', path: '/box', value: { label: value, sum: 10 } }),
  setChild: (value) => ({ op: 'set', path: '/box/label', value }),
  addChild: (value) => ({ op: 'add', path: '/box/inner', value: { label: value } }),
  replaceChild: (value) => ({ op: 'replace', path: '/box/label', value }),
  removeParent: () => ({ op: 'remove', path: '/box' }),
  removeChild: () => ({ op: 'remove', path: '/box/label' }),
  incrementChild: () => ({ op: 'incr', path: '/box/sum', value: 0.1 }),
  setNumber: () => ({ op: 'set', path: '/box/sum', value: 100 }),
  moveChild: () => ({ op: 'move', from: '/box/label', path: '/moved' }),
  filtered: (value) => ({ op: 'set', path: '/filtered', value }),
} as const satisfies Record<string, (value: string | undefined) => object>;

export type PatchShape = keyof typeof SHAPES;

export const PATCH_SHAPES = Object.keys(SHAPES) as PatchShape[];
/** A filtered patch wants an item with at least this priority. */
const PRIORITY_WANTED = 2;

/** `isConditional`: it has If-Match, whose refusals could not be told from those of a filter. */
export function drawPatchShape(
  random: SeededRandom,
  { isConditional }: { isConditional: boolean },
): PatchShape {
  return random.pick(isConditional ? PATCH_SHAPES.filter((name) => name !== 'filtered') : PATCH_SHAPES);
}

/**
 * Marks the item as this write's, counts it, and leaves a trace that a patch of another value keeps: in an
 * array, of which patches say elements and regions exchange the whole.
 */
export function patchBody({ item, value, priority, unique, shape }: ClientRequest): Buffer {
  const trace = `/trace${Number(value?.slice(1)) % 5}`;
  const operations = [
    ...(isList(item) ? [{ op: 'add', path: '/list/-', value }] : []),
    { op: 'set', path: '/value', value },
    { op: 'incr', path: '/count', value: 1 },
    { op: 'set', path: trace, value: [] },
    { op: 'add', path: `${trace}/0`, value },
    ...(priority === undefined ? [] : [{ op: 'set', path: '/priority', value: priority }]),
    ...Object.entries(unique ?? {}).map(([name, one]) => ({ op: 'set', path: `/${name}`, value: one })),
    ...(shape === undefined ? [] : [SHAPES[shape](value)]),
  ];
  const condition = shape === 'filtered' ? `FROM c WHERE c.priority >= ${PRIORITY_WANTED}` : undefined;
  return Buffer.from(JSON.stringify({ operations, condition }));
}

export interface FilterJudgement {
  readonly ledger: Ledger;
  /** How often a region's logs were lost, by which its answers until then would be judged. */
  readonly wipes: (region: string) => number;
  readonly violations: Violations;
}

/** A filter is evaluated at the origin, on a version that it showed meanwhile. Returns how many it judged. */
export function judgeFilters(records: readonly OperationRecord[], judgement: FilterJudgement): number {
  const { ledger, wipes, violations } = judgement;
  let judged = 0;
  for (const record of records) {
    const { request, outcome, region, number } = record;
    const isRefused = outcome?.kind === 'refused' && outcome.code === 'PreconditionFailed';
    const isAnswered = outcome?.kind === 'ok' || isRefused;
    if (request.shape !== 'filtered' || !isAnswered || record.wipes !== wipes(region)) continue;
    const log = ledger.logOf(record);
    if (log === undefined) continue;
    judged += 1;
    const shown = log.shown(record.key, record.tailBefore, record.tailAfter);
    // What it made, and all after that, it cannot have seen.
    const own = shown.findIndex((put) => put !== undefined && itemValue(put.body) === request.value);
    const versions = own < 0 ? shown : shown.slice(0, own);
    if (versions.some((put) => put !== undefined && isWanted(put) !== isRefused)) continue;
    const what = isRefused
      ? 'was refused, though its filter held'
      : 'happened, though its filter did not hold';
    violations.report('filters hold at the origin', `#${number} in ${region} ${what}`);
  }
  return judged;
}

function isWanted({ body }: ModelPut): boolean {
  const { priority = 0 } = JSON.parse(Buffer.from(body).toString()) as { readonly priority?: number };
  return priority >= PRIORITY_WANTED;
}
