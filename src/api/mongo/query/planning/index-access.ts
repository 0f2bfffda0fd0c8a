/**
 * Plans a scan of one sorted index for some conditions and a sort: its key bounds, its order, and whether it
 * is exact.
 *
 * A branch is one range scan. Traits are flags that the engine keeps for each part of an index, such as that
 * it holds arrays or truncated keys; they limit what a plan may assume. Irregular entries, whose keys do not
 * sort as their values do, need a branch of their own.
 */
import type { Steps } from '../../../../base/index.ts';
import type { IndexTraits, SortedBranch } from '../../../../engine/index.ts';
import {
  ALL_KEYS,
  IRREGULAR,
  intersectionOf,
  isPoint,
  KEY_TAGS,
  type KeyIntervals,
  TRAITS,
} from '../../../../index/index.ts';
import type { KeyInterval } from '../../../../resource/index.ts';
import { type Doc, isNumeric, isTruthy, Regex, toNumber } from '../../bson/index.ts';
import type { SortedView } from '../../catalog/sorted-definition.ts';
import { portableRegex } from '../../expression/index.ts';
import type { Condition, Conjunction } from './conditions.ts';
import { implies } from './implication.ts';
import {
  cutIntervals,
  type KeyBounds,
  type KeyTarget,
  keysOfConditionSteps,
  NULL_KEYS,
} from './key-bounds.ts';

export interface AccessRequest {
  readonly conjunction: Conjunction;
  readonly sort: Doc | undefined;
  readonly collationName: string;
  readonly isHinted: boolean;
  /** From `min` and `max`. */
  readonly within?: KeyInterval | undefined;
}

/** A plan over one index, or over one for each branch of an `$or`. */
export interface IndexAccess {
  readonly views: readonly SortedView[];
  readonly branches: readonly SortedBranch[];
  /**
   * If `branches` are in sort order: further branches, whose documents are not, and must be sorted and merged
   * in.
   */
  readonly unordered: readonly SortedBranch[];
  /** The branches before they were split for a sort. Cost estimates use these. */
  readonly estimated: readonly SortedBranch[];
  /** How many leading fields of the sort the branches are ordered by. */
  readonly orderedFields: number;
  /**
   * Set if the index truncated some keys at this length. Documents that share a truncated key are not in
   * order.
   */
  readonly cutAt: number | undefined;
  /** The fields that have bounds, and the leading ones among them, which confine the scan without seeking. */
  readonly boundedFields: readonly string[];
  readonly leadingFields: readonly string[];
  /** Whether every entry in the bounds is a match. */
  readonly isExact: boolean;
  readonly mayRepeat: boolean;
  /** Whether the bounds name one key of a unique index. */
  readonly isSingle: boolean;
  /** For a union in which some branch has several plans of equal order: those of each branch. */
  readonly rivals?: readonly (readonly IndexAccess[])[];
}

/** At most this many ranges are merged for a sort, as in MongoDB. */
const MERGED_MAX = 200;
/** At most this many conditions on one array get a plan each. */
const LEADS_MAX = 32;
/** Each pass over more intervals is a step of its own. */
const INTERVALS_PER_STEP = 1_024;
/** The keys whose order depends on the collation. */
const TEXT_KEYS: KeyIntervals = [[KEY_TAGS.string, KEY_TAGS.binData]];

type Bounds = readonly (KeyIntervals | null)[];

interface Confined {
  readonly bounds: Bounds;
  readonly used: readonly Condition[];
  /** The conditions on an array that could have bounded its field in place of the used one. */
  readonly passedOver: readonly Condition[];
  readonly isExact: boolean;
}

const rootOf = (field: string): string => field.split('.', 1)[0] as string;
const arePoints = (intervals: KeyIntervals | null | undefined): intervals is KeyIntervals =>
  intervals?.every(isPoint) === true;

/**
 * The plans for one index; none if the index may lack matching documents, or helps neither conditions nor
 * sort. Different elements of an array may meet different conditions, so each of those leads a plan.
 */
export function* accessesOf(
  view: SortedView,
  traits: IndexTraits,
  request: AccessRequest,
): Steps<IndexAccess[]> {
  const { index, sorted } = view;
  const { conjunction, sort, isHinted } = request;
  const { conditions } = conjunction;
  const first = index.fields[0] as string;
  const isNamed = conditions.some(({ field }) => field === first);
  if (!isHinted && !sorted.definition.where && !isNamed && !sort?.has(first)) return [];
  // An index of derived keys lacks the documents that have none.
  if (sorted.definition.derived && !isNamed) return [];
  const target = {
    index: sorted,
    comparesStrings: view.collationName === request.collationName,
    isMultikey: true,
  };
  const all = [yield* boundsOf(view, traits, conditions, target)];
  for (const lead of (all[0] as Confined).passedOver)
    if (all.length < LEADS_MAX && !all.some(({ used }) => used.includes(lead)))
      all.push(yield* boundsOf(view, traits, conditions, target, lead));
  const accesses: IndexAccess[] = [];
  for (const confined of all) {
    const access = accessOf(view, traits, request, target, confined);
    if (access !== undefined) accesses.push(access);
    if (confined.bounds.some((own) => own !== null && own.length > INTERVALS_PER_STEP)) yield;
  }
  return accesses;
}

function accessOf(
  view: SortedView,
  traits: IndexTraits,
  { conjunction, sort, isHinted, within }: AccessRequest,
  target: KeyTarget,
  { bounds, used, isExact }: Confined,
): IndexAccess | undefined {
  const { index, sorted } = view;
  const { conditions } = conjunction;
  const { where, isSparse } = sorted.definition;
  const requiresValue = (field: string, part: number) =>
    (bounds[part] && !overlaps(bounds[part], NULL_KEYS)) || conditions.some((one) => isPresence(one, field));
  const isComplete = index.partialFilter
    ? implies(conditions, index.partialFilter, target)
    : !isSparse || index.fields.some(requiresValue);
  if (!isComplete && !isHinted) return undefined;
  const order = sort && orderOf(view, traits, bounds, sort, target.comparesStrings);
  const isSubset = isSparse ? conditions.some(({ field }) => field === index.fields[0]) : where !== undefined;
  if (!isHinted && !bounds[0] && !isSubset && order === undefined) return undefined;

  const patterns = sorted.collation ? [] : patternsOf(index.fields, used);
  const whole = { index: sorted.name, bounds, within, patterns: patterns.length > 0 ? patterns : undefined };
  const irregular = traits.some((bits) => bits & IRREGULAR)
    ? [
        {
          ...whole,
          isIrregular: true,
          bounds: bounds.map((own, part) => irregularBounds(own, traits[part] ?? 0)),
        },
      ]
    : [];
  const ordered = order?.prefixes.map((prefix) => ({
    index: sorted.name,
    within,
    patterns: whole.patterns,
    bounds: [...prefix.map((point) => [point]), ...bounds.slice(prefix.length)],
    reverse: order.reverse,
    order: order.parts,
  }));
  const leading = bounds.findIndex((own) => !arePoints(own));
  const boundedAt = (_: string, part: number) => bounds[part] !== null;
  const isCut = order?.parts.some(({ part }) => (traits[part] ?? 0) & TRAITS.cut);
  return {
    views: [view],
    branches: ordered ?? [whole, ...irregular],
    unordered: ordered ? irregular : [],
    estimated: [whole, ...irregular],
    orderedFields: order?.parts.length ?? 0,
    cutAt: isCut ? sorted.partBytesMax : undefined,
    boundedFields: index.fields.filter(boundedAt),
    leadingFields: index.fields.slice(0, leading < 0 ? undefined : leading + 1).filter(boundedAt),
    isExact:
      isExact &&
      conjunction.isWhole &&
      conjunction.choices.length === 0 &&
      used.length === conditions.length &&
      irregular.length === 0,
    mayRepeat: traits.some((bits) => bits & TRAITS.array),
    isSingle: index.isUnique && leading < 0 && bounds.every((own) => own?.length === 1),
  };
}

const overlaps = (a: KeyIntervals, b: KeyIntervals): boolean => intersectionOf(a, b).length > 0;

function isPresence({ field, name, operand }: Condition, wanted: string): boolean {
  return field === wanted && name === '$exists' && isTruthy(operand);
}

function* boundsOf(
  { index, sorted }: SortedView,
  traits: IndexTraits,
  conditions: readonly Condition[],
  target: KeyTarget,
  lead?: Condition,
): Steps<Confined> {
  const used: Condition[] = [];
  const passedOver: Condition[] = [];
  /**
   * For each top-level field that holds arrays: the first condition used, which selects one of their
   * elements.
   */
  const chosen = new Map<string, { readonly condition: Condition; readonly isNested: boolean }>();
  let isExact = true;
  const bounds: (KeyIntervals | null)[] = [];
  for (const [part, field] of index.fields.entries()) {
    const bits = traits[part] ?? 0;
    const [isMultikey, isNested] = [(bits & TRAITS.array) !== 0, (bits & TRAITS.nested) !== 0];
    const own = isMultikey ? target : { index: sorted, comparesStrings: target.comparesStrings, isMultikey };
    const usable: { condition: Condition; keys: KeyBounds }[] = [];
    for (const condition of conditions) {
      const keys = condition.field === field && (yield* keysOfConditionSteps(condition, own));
      if (keys) usable.push({ condition, keys });
    }
    const rankOf = ({ condition, keys }: (typeof usable)[number]) =>
      condition === lead ? 2 : Number(arePoints(keys.intervals));
    usable.sort((a, b) => rankOf(b) - rankOf(a));
    let intervals: KeyIntervals | undefined;
    for (const { condition, keys } of usable) {
      // Different elements may satisfy two conditions, unless one `$elemMatch` holds both.
      const first = isMultikey ? chosen.get(rootOf(field)) : undefined;
      const { element } = condition;
      const isSameElement = element !== undefined && element === first?.condition.element;
      if (first && !(isSameElement && (element.isOnValue || !(isNested || first.isNested)))) {
        if (first.condition.field === field) passedOver.push(condition);
        continue;
      }
      if (isMultikey && first === undefined) chosen.set(rootOf(field), { condition, isNested });
      intervals = intersectionOf(intervals ?? ALL_KEYS, keys.intervals);
      isExact &&= keys.isExact;
      used.push(condition);
      if (intervals.length > INTERVALS_PER_STEP) yield;
    }
    const cut = intervals && cutIntervals(intervals, sorted.partBytesMax);
    isExact &&= cut === intervals;
    bounds.push(cut ?? null);
  }
  return { bounds, used, passedOver, isExact };
}

function irregularBounds(intervals: KeyIntervals | null, bits: number): KeyIntervals | null {
  return bits & TRAITS.unknown || (bits & TRAITS.unordered && !arePoints(intervals)) ? null : intervals;
}

function patternsOf(fields: readonly string[], used: readonly Condition[]) {
  return used
    .filter(({ name, operand }) => name === '$regex' && operand instanceof Regex)
    .map(({ field, operand }) => ({ part: fields.indexOf(field), ...portableRegex(operand as Regex) }));
}

interface IndexOrder {
  /** For the leading fields of the sort. */
  readonly parts: NonNullable<SortedBranch['order']>;
  readonly reverse: boolean;
  /** A branch for each combination of the points that come before the sort's parts. */
  readonly prefixes: readonly (readonly KeyInterval[])[];
}

function orderOf(
  { index, sorted }: SortedView,
  traits: IndexTraits,
  bounds: Bounds,
  sort: Doc,
  comparesStrings: boolean,
): IndexOrder | undefined {
  const { fields, key } = index;
  const isMultikey = (part: number) => ((traits[part] ?? 0) & TRAITS.array) !== 0;
  const isConstant = (part: number) => arePoints(bounds[part]) && bounds[part].length === 1;
  const parts: { part: number; isFlipped: boolean }[] = [];
  let [first, next] = [-1, 0];
  let reverse: boolean | undefined;
  for (const [field, direction] of sort) {
    const part = fields.indexOf(field);
    if (part < 0 || !isNumeric(direction) || !isNumeric(key.get(field))) break;
    if (!comparesStrings && overlaps(bounds[part] ?? ALL_KEYS, TEXT_KEYS)) break;
    // An array sorts by its lowest or highest element, and bounds on that array could exclude that element.
    const isConfined = (other: string, at: number) =>
      bounds[at] && isMultikey(at) && rootOf(other) === rootOf(field);
    if (isMultikey(part) && fields.some(isConfined)) break;
    const isFlipped = toNumber(direction) < 0 !== sorted.definition.parts[part]?.isDescending;
    if (!isConstant(part)) {
      while (next < part && (first < 0 ? arePoints(bounds[next]) : isConstant(next))) next++;
      if (next !== part || (reverse ?? isFlipped) !== isFlipped) break;
      if (first < 0) first = part;
      next = part + 1;
      reverse = isFlipped;
    }
    parts.push({ part, isFlipped });
  }
  const leading = bounds.slice(0, Math.max(0, first)) as KeyIntervals[];
  if (parts.length === 0 || leading.reduce((count, { length }) => count * length, 1) > MERGED_MAX)
    return undefined;
  let prefixes: KeyInterval[][] = [[]];
  for (const points of leading) {
    const longer: KeyInterval[][] = [];
    for (const head of prefixes) for (const point of points) longer.push([...head, point]);
    prefixes = longer;
  }
  return { parts, reverse: reverse ?? false, prefixes };
}

/** The union of the plans for the branches of an `$or`. */
export function unionOfAccesses(members: readonly IndexAccess[]): IndexAccess {
  const views = [...new Set(members.flatMap((member) => member.views))];
  const branches = members.flatMap((member) => member.branches);
  const unordered = members.flatMap((member) => member.unordered);
  const estimated = members.flatMap((member) => member.estimated);
  const cutAt = members.find((member) => member.cutAt !== undefined)?.cutAt;
  const alike = (read: (view: SortedView) => unknown) => new Set(views.map(read)).size === 1;
  const isComparable =
    alike((view) => view.collationName) && (!cutAt || alike((view) => view.sorted.partBytesMax));
  const fewest = members.reduce((least, member) => Math.min(least, member.orderedFields), Infinity);
  const orderedFields = isComparable && branches.length <= MERGED_MAX ? fewest : 0;
  const inOrder = branches.map((branch) => ({
    ...branch,
    order: branch.order?.slice(0, orderedFields) ?? [],
  }));
  return {
    views,
    ...(orderedFields > 0 ? { branches: inOrder, unordered } : { branches: estimated, unordered: [] }),
    estimated,
    orderedFields,
    cutAt,
    boundedFields: ['$or'],
    leadingFields: [],
    isExact: members.every((member) => member.isExact),
    mayRepeat: true,
    isSingle: false,
  };
}
