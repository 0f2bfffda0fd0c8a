import {
  type ArraySlice,
  type Doc,
  type FieldSelection,
  fail,
  heapSize,
  isDoc,
  type MaybeValue,
  type Value,
} from '../bson/index.ts';
import { checkValueSize, type Expression, MEMORY_BYTES_MAX, sliceOf } from '../expression/index.ts';

/**
 * What a projection does with a field: lists it (`true`), slices its array, computes it, or descends into
 * it.
 */
type Rule = true | ArraySlice | Expression | FieldTree;

/** The paths of a projection as a tree. Every walk passes through arrays. */
export class FieldTree {
  readonly rules = new Map<string, Rule>();
  #isComputing = false;

  insert(parts: readonly string[], rule: Rule, at = 0): void {
    const name = parts[at] as string;
    const existing = this.rules.get(name);
    const isLast = at === parts.length - 1;
    if (existing && (isLast || !(existing instanceof FieldTree)))
      fail(isLast ? 31250 : 31249, `Path collision at ${parts.join('.')}`);
    this.#isComputing ||= typeof rule === 'function';
    const child = isLast ? rule : (existing ?? new FieldTree());
    this.rules.set(name, child);
    if (child instanceof FieldTree) child.insert(parts, rule, at + 1);
  }

  /** A copy with only the named fields, or without them. */
  select(source: Doc, isInclusion: boolean): Doc {
    const result: Doc = new Map();
    for (const [name, value] of source) {
      const rule = this.rules.get(name);
      let kept: MaybeValue;
      if (rule instanceof FieldTree) kept = rule.#selectIn(value, isInclusion);
      else if (typeof rule === 'object')
        kept = Array.isArray(value) ? sliceOf(value, rule.count, rule.first) : value;
      else if ((rule === true) === isInclusion) kept = value;
      if (kept !== undefined) result.set(name, kept);
    }
    return result;
  }

  /** The equivalent of `select` for the item transcoder. The tree must compute no field. */
  selection(isInclusion: boolean): FieldSelection {
    const fields = [...this.rules].map(([name, rule]) => ({
      name: Buffer.from(name),
      below: rule instanceof FieldTree ? rule.selection(isInclusion) : undefined,
      slice: typeof rule === 'object' && !(rule instanceof FieldTree) ? rule : undefined,
    }));
    return { isInclusion, fields };
  }

  /** Sets the computed fields in `target`. */
  compute(target: Doc, root: Doc, held = { bytes: 0 }): Doc {
    if (!this.#isComputing) return target;
    for (const [name, rule] of this.rules) {
      if (rule instanceof FieldTree && rule.#isComputing)
        target.set(name, rule.#computeIn(target.get(name), root, held));
      if (typeof rule !== 'function') continue;
      const value = rule(root);
      held.bytes = checkValueSize(held.bytes + heapSize(value, MEMORY_BYTES_MAX));
      if (value === undefined) target.delete(name);
      else target.set(name, value);
    }
    return target;
  }

  #selectIn(value: Value, isInclusion: boolean): MaybeValue {
    if (isDoc(value)) return this.select(value, isInclusion);
    if (!Array.isArray(value)) return isInclusion ? undefined : value;
    const elements = value.map((element) => this.#selectIn(element, isInclusion));
    return this.#isComputing
      ? elements.map((element) => element ?? null)
      : elements.filter((element) => element !== undefined);
  }

  #computeIn(value: MaybeValue, root: Doc, held: { bytes: number }): Value {
    if (Array.isArray(value)) return value.map((element) => this.#computeIn(element, root, held));
    return this.compute(new Map(isDoc(value) ? value : undefined), root, held);
  }
}
