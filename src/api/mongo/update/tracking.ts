/** Connects MongoDB's operators to the tracking of array elements in a replay; see `ElementTracker`. */
import {
  type Address,
  addressOf,
  type ElementTracker,
  hashOfValue,
  isAtOrAbove,
  type ValueTree,
} from '../../../resource/index.ts';
import { type Doc, isDoc, isIndex, jsonOf, type MaybeValue, toNumber, type Value } from '../bson/index.ts';
import { childOf } from '../expression/index.ts';
import type { Path } from './edits.ts';

/** One operator on one path. */
export interface Clause {
  readonly operator: string;
  readonly parts: Path;
  readonly operand: Value;
  /** If the path had a `$`: its place, and the fields of that element which the filter fixes. */
  readonly chosenBy?: { readonly depth: number; readonly names: readonly string[] };
}

const REMOVING = new Set(['$unset', '$pop', '$pull', '$pullAll']);
const ON_ARRAYS = new Set(['$push', '$addToSet', '$pop', '$pull', '$pullAll']);

const names = (value: MaybeValue): Iterable<string> => (isDoc(value) ? value.keys() : []);
const hash = (value: MaybeValue): number => hashOfValue(value === undefined ? undefined : jsonOf(value));

export function treeOf(root: Doc): ValueTree {
  return { root, child: childOf, names, hash };
}

function pushOption(operand: MaybeValue, name: string): MaybeValue {
  return isDoc(operand) && operand.has('$each') ? operand.get(name) : undefined;
}

/** Undefined if the clause has no index into an array. A `$position` counts as one more part of its path. */
export function addressIn(root: Doc, { operator, parts, operand, chosenBy }: Clause): Address | undefined {
  const position = operator === '$push' ? pushOption(operand, '$position') : undefined;
  const isInsertion = position !== undefined;
  if (!isInsertion && !parts.some(isIndex)) return undefined;
  const path = isInsertion ? [...parts, String(toNumber(position))] : parts;
  const address = addressOf(treeOf(root), path, { isInsertion, chosenBy });
  return address.anchors.length > 0 ? address : undefined;
}

/** The clause with the present indexes of its elements; undefined if one of them is gone. */
export function relocated(
  clause: Clause,
  root: Doc,
  addresses: readonly Address[] | undefined,
  elements: ElementTracker | undefined,
): Clause | undefined {
  const { operator, parts, operand } = clause;
  const address = elements && addresses?.find(({ path }) => isAtOrAbove(parts, path));
  if (elements === undefined || address === undefined) return clause;
  const path = elements.locate(treeOf(root), address, REMOVING.has(operator));
  if (path === undefined || path.length === parts.length) return path && { operator, parts: path, operand };
  const placed = new Map(operand as Doc).set('$position', Number(path.at(-1)));
  return { operator, parts: path.slice(0, -1), operand: placed };
}

/** An operator that is about to turn the value `old` at a path into `value`. */
export interface Modification {
  readonly operator: string;
  readonly parts: Path;
  /** The operand of a `$push`. */
  readonly pushed?: MaybeValue;
  modify(old: MaybeValue, original: Doc): MaybeValue;
}

export function announce(
  elements: ElementTracker,
  root: Doc,
  { operator, parts, pushed, modify }: Modification,
  [old, value]: readonly [MaybeValue, MaybeValue],
): void {
  if (old === undefined && value === undefined) return;
  if (!ON_ARRAYS.has(operator)) {
    if (value !== old || operator === '$set')
      elements.assign(treeOf(root), parts, value, operator === '$set');
    return;
  }
  elements.rearrange(treeOf(root), parts, (tokens) => {
    // These two go by position, and would confuse equal values. So they run again, on distinct stand-ins.
    const isPositional =
      operator === '$pop' || (operator === '$push' && pushOption(pushed, '$sort') === undefined);
    const before = isPositional ? tokens.map((): Value => []) : ((old ?? []) as Value[]);
    const places = new Map<Value, number[]>();
    for (let at = before.length - 1; at >= 0; at--) {
      const own = places.get(before[at] as Value) ?? [];
      places.set(before[at] as Value, own);
      own.push(at);
    }
    const after = (isPositional ? modify(before, root) : value) as Value[];
    return after.map((element) => tokens[places.get(element)?.pop() ?? -1]);
  });
}
