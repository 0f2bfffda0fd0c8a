/** Accumulates documents by a key, within a memory limit. */
import { type Doc, doc, fail, heapSize, isDoc, keyOf, type MaybeValue, type Value } from '../bson/index.ts';
import {
  type Accumulation,
  type Accumulator,
  type Expression,
  MEMORY_BYTES_MAX,
} from '../expression/index.ts';
import { isOperatorDoc } from '../match/index.ts';
import { stageParts } from '../projection/index.ts';
import { compileGroupField, type GroupField } from './group-fields.ts';
import { Sorter } from './sorter.ts';
import { type Batches, batched, type PipelineContext, requireDiskUse, stageBytesMax } from './stage.ts';

/** The heap that a group, or one of its accumulators, takes before it holds any value. */
const GROUP_BYTES = 96;

export interface Group {
  readonly id: Value;
  readonly accumulators: Accumulator[];
}

const byText = ([a]: Value[], [b]: Value[]): number => (a === b ? 0 : (a as string) < (b as string) ? -1 : 1);

/** The accumulated fields of a stage. */
export class Grouping {
  readonly #names: string[];
  readonly #fields: GroupField[];
  readonly #context: PipelineContext;
  #hasExpressions = false;
  #hasScripts = false;

  constructor(spec: Doc, context: PipelineContext) {
    this.#context = context;
    this.#names = [...spec.keys()];
    this.#fields = [...spec].map(([name, field]) => {
      if (!isDoc(field) || !isOperatorDoc(field))
        fail(40234, `The field '${name}' must be an accumulator object`);
      if (name.includes('.')) fail(40235, `The field name '${name}' cannot contain '.'`);
      if (name.startsWith('$')) fail(40236, `The field name '${name}' cannot be an operator name`);
      if (field.size > 1) fail(40238, `The field '${name}' must specify one accumulator`);
      const [operator, operand] = stageParts(field);
      if (Array.isArray(operand)) fail(40237, `The ${operator} accumulator is a unary operator`);
      this.#hasExpressions ||= isDoc(operand);
      this.#hasScripts ||= operator === '$accumulator';
      return compileGroupField(operator, operand, context);
    });
  }

  start(id: Value, setting: Accumulation): Group {
    return { id, accumulators: this.#fields.map((field) => field.start(setting, id)) };
  }

  /** What each accumulator takes from a document. */
  readonly inputsOf = (root: Doc): MaybeValue[] => this.#fields.map((field) => field.input(root));

  /** If it returns a promise, the caller must await that. */
  add(group: Group, inputs: readonly MaybeValue[]): Promise<void> | undefined {
    for (let at = 0; at < inputs.length; at++) group.accumulators[at]?.add(inputs[at]);
    return this.#hasScripts ? this.#settle(group, false) : undefined;
  }

  /** Call it once for a group. */
  resultOf(group: Group): Doc | Promise<Doc> {
    return this.#hasScripts ? this.#settle(group, true).then(() => this.#built(group)) : this.#built(group);
  }

  async #settle({ accumulators }: Group, isLast: boolean): Promise<void> {
    for (const accumulator of accumulators) await accumulator.settle?.(isLast);
  }

  #built({ id, accumulators }: Group): Doc {
    return accumulators.reduce(
      (result, accumulator, at) => result.set(this.#names[at] as string, accumulator.result()),
      doc({ _id: id }),
    );
  }

  /**
   * Yields one document for each key. Once the groups fill the memory limit, the rest of the input is sorted
   * by key on disk, and the groups are finished one at a time. Each group still sees its documents in input
   * order.
   */
  async *run(input: Batches, idOf: Expression, isIdComputed = true): Batches {
    // Paths and constants need no evaluator, which would cost as much as they do.
    const mayBeSlow = isIdComputed || this.#hasExpressions;
    const context = this.#context;
    const { collation } = context;
    const held = { bytes: 0 };
    const hold: Accumulation['hold'] = (value, released) => {
      held.bytes += heapSize(value) - (released === undefined ? 0 : heapSize(released));
    };
    const setting = { collation, hold };
    const groups = new Map<string, Group>();
    const bytesMax = stageBytesMax(context);
    const rest = new Sorter('$group', byText, context);
    const read = (root: Doc) => ({ id: idOf(root) ?? null, inputs: this.inputsOf(root) });
    try {
      for await (const batch of input) {
        for (const root of batch) {
          const row = mayBeSlow ? context.evaluator.run(read, root) : read(root);
          const { id, inputs } = row instanceof Promise ? await row : row;
          const key = keyOf(id, collation);
          if (held.bytes > bytesMax) {
            requireDiskUse(context, '$group');
            await rest.add([[key, id], this.#byName(inputs)]);
            continue;
          }
          let group = groups.get(key);
          if (group === undefined) {
            held.bytes += heapSize(id) + key.length + GROUP_BYTES * (1 + this.#fields.length);
            group = this.start(id, setting);
            groups.set(key, group);
          }
          const adding = this.add(group, inputs);
          if (adding !== undefined) await adding;
        }
      }
      yield* batched(this.#finished(groups, rest, setting, held), context);
    } finally {
      await rest.close();
    }
  }

  /** The inputs by the names of their accumulators. A missing value is left out. */
  #byName(values: readonly MaybeValue[]): Doc {
    const inputs = this.#names.map((name, at): [string, MaybeValue] => [name, values[at]]);
    return new Map(inputs.filter((entry): entry is [string, Value] => entry[1] !== undefined));
  }

  async *#finished(
    groups: Map<string, Group>,
    rest: Sorter,
    setting: Accumulation,
    held: { bytes: number },
  ): AsyncGenerator<Doc> {
    let open: { key: string; group: Group } | undefined;
    for await (const rows of rest.sorted()) {
      for (const [head, inputs] of rows) {
        const [key, id] = head as [string, Value];
        if (open?.key !== key) {
          if (open) yield this.resultOf(open.group);
          open = { key, group: groups.get(key) ?? this.start(id, setting) };
          groups.delete(key);
          held.bytes = 0;
        }
        const adding = this.add(
          open.group,
          this.#names.map((name) => inputs.get(name)),
        );
        if (adding !== undefined) await adding;
        if (held.bytes > MEMORY_BYTES_MAX)
          fail(
            'ExceededMemoryLimit',
            'One group exceeded the memory limit of 100 MiB, and cannot spill to disk',
          );
      }
    }
    if (open) yield this.resultOf(open.group);
    for (const group of groups.values()) yield this.resultOf(group);
  }
}
