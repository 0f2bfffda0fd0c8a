import { parseExact } from '../exact-json.ts';
import type { Json, JsonObject } from '../json.ts';
import { isNestedAt, valueIn } from '../json-text.ts';
import { numberOfText, parseWithLongs } from '../long-integers.ts';
import { finish, type Steps } from '../work-budget.ts';
import { type FieldNode, type FieldPath, type FieldTree, fieldTreeOf, type Spans } from './field-tree.ts';
import { numberArrayIn } from './number-array.ts';
import { scalarSearchSteps } from './scalar-search.ts';
import { type SimdSearch, sharedSimd } from './simd-search.ts';

export interface ExtractorOptions {
  /** Numbers come out as from `parseWithLongs`, and not as from `JSON.parse`. */
  readonly withLongs?: boolean;
  /** Numbers come out as from `parseExact`. */
  readonly isExact?: boolean;
  /** The top-level members of a result come in the order of the text. */
  readonly keepsOrder?: boolean;
  /** May decode the long array or object at `from`, of the member `name`. It can leave out parts. */
  readonly readLong?: ((name: string, text: Buffer, from: number) => Json | undefined) | undefined;
  /** Replaces the process's kernel, for tests and benchmarks. With null, only the scalar search runs. */
  readonly simd?: SimdSearch | null;
}

const QUOTE = 0x22;
const OPENING_BRACE = 0x7b;
const OPENING_BRACKET = 0x5b;
/** An array of this many bytes may be a vector, and `JSON.parse` is the fastest for a shorter value. */
const LONG_VALUE_BYTES = 256;
/** Shorter texts hold no long. */
const LONG_LENGTH_MIN = 16;
/** `readSteps` decodes a longer value in steps. */
const VALUE_BYTES_AT_ONCE = 65_536;
const NO_SPANS: Spans = new Int32Array(0);

/**
 * Reads the members on some paths of stored JSON objects, and decodes nothing else (decision 026). A result
 * has the same value at each path as the parsed text has. Where a path meets an array or a scalar, the result
 * has that value whole. Members come in the order of the paths. For very many paths, it has all members.
 */
export class FieldExtractor {
  readonly #tree: FieldTree | undefined;
  readonly #withLongs: boolean;
  readonly #isExact: boolean;
  /** With `keepsOrder`: the top-level nodes, in the order that they had in the last text. */
  readonly #order: FieldNode[] | undefined;
  readonly #readLong: ExtractorOptions['readLong'];
  readonly #simd: SimdSearch | null;
  #expected: readonly Buffer[] = [];
  /** The index after that of the last expected text that was read. */
  #next = 0;
  /** The spans of the expected texts from `#from` to `#to`. */
  #spans = NO_SPANS;
  #from = 0;
  #to = 0;

  constructor(
    paths: readonly FieldPath[],
    {
      withLongs = false,
      isExact = false,
      keepsOrder = false,
      readLong,
      simd = sharedSimd(),
    }: ExtractorOptions = {},
  ) {
    this.#tree = fieldTreeOf(paths);
    this.#withLongs = withLongs;
    this.#isExact = isExact;
    this.#order = keepsOrder ? this.#tree?.root.children.slice() : undefined;
    this.#readLong = readLong;
    this.#simd = simd;
  }

  /** Announces the texts that `read` will get next, in this order, so that they are searched in groups. */
  expect(texts: readonly Buffer[]): void {
    this.#expected = texts;
    this.#next = this.#from = this.#to = 0;
  }

  /** `text` must be a JSON object in UTF-8. @throws SyntaxError if it is cut off. */
  read(text: Buffer): JsonObject {
    const tree = this.#tree;
    if (tree === undefined) return this.#parse(text.toString()) as JsonObject;
    if (tree.nodes.length === 1) return {};
    const expected = this.#expected;
    const place = expected[this.#next] === text ? this.#next : expected.indexOf(text, this.#next);
    if (place >= 0 && this.#simd !== null) {
      const width = 2 * tree.nodes.length;
      if (place >= this.#to) this.#searchGroup(this.#simd.search(tree, expected, place), place, width);
      this.#next = place + 1;
      const base = (place - this.#from) * width;
      if (place < this.#to && this.#spans[base] === 1)
        return this.#object(tree.root, text, this.#spans, base);
    } else if (this.#simd !== null) {
      const spans = this.#simd.search(tree, [text], 0);
      if (spans[0] === 1) return this.#object(tree.root, text, spans, 0);
    }
    const spans = new Int32Array(2 * tree.nodes.length);
    finish(scalarSearchSteps(tree, text, spans));
    return this.#object(tree.root, text, spans, 0);
  }

  /** Like `read` for a long text, as a generator of steps. `parseSteps` decodes a long value. */
  *readSteps(text: Buffer, parseSteps: (value: Buffer) => Steps<Json>): Steps<JsonObject> {
    const tree = this.#tree;
    if (tree === undefined) return (yield* parseSteps(text)) as JsonObject;
    const spans = new Int32Array(2 * tree.nodes.length);
    spans.set(this.#simd?.search(tree, [text], 0) ?? NO_SPANS);
    if (spans[0] !== 1) yield* scalarSearchSteps(tree, text, spans);
    const values: Json[] = [];
    for (const { index } of tree.nodes) {
      const [start = 0, end = 0] = spans.subarray(2 * index);
      if (end === 0) continue;
      yield;
      const isLong = end - start > VALUE_BYTES_AT_ONCE;
      values[index] = isLong ? yield* parseSteps(text.subarray(start, end)) : this.#value(text, start, end);
    }
    return this.#object(tree.root, text, spans, 0, values);
  }

  /** Copies the spans, because other scans use the kernel before this one has read all texts of the group. */
  #searchGroup(found: Spans, from: number, width: number): void {
    if (found.length > this.#spans.length) this.#spans = new Int32Array(found.length);
    this.#spans.set(found);
    this.#from = from;
    this.#to = from + found.length / width;
  }

  /** `values` has the values by node index, if they are already decoded. */
  #object(node: FieldNode, text: Buffer, spans: Spans, base: number, values?: Json[]): JsonObject {
    const children = node.index === 0 && this.#order ? inTextOrder(this.#order, spans, base) : node.children;
    const object: JsonObject = {};
    for (let place = 0; place < children.length; place++) {
      const child = children[place] as FieldNode;
      const start = spans[base + 2 * child.index] as number;
      if (start === 0) continue;
      let value: Json;
      if (child.children.length > 0 && text[start] === OPENING_BRACE)
        value = this.#object(child, text, spans, base, values);
      else if (values !== undefined) value = values[child.index] as Json;
      else {
        const end = spans[base + 2 * child.index + 1] as number;
        const isLong = end - start >= LONG_VALUE_BYTES && isNestedAt(text, start);
        value =
          (isLong ? this.#readLong?.(child.name, text, start) : undefined) ?? this.#value(text, start, end);
      }
      if (child.name !== '__proto__') object[child.name] = value;
      else Object.defineProperty(object, child.name, { value, enumerable: true, writable: true });
    }
    return object;
  }

  #value(text: Buffer, from: number, to: number): Json {
    if (text[from] === QUOTE) return valueIn(text, from, to);
    if (this.#isExact) return parseExact(text.toString('utf8', from, to));
    const isLongArray = to - from >= LONG_VALUE_BYTES && text[from] === OPENING_BRACKET;
    const numbers = isLongArray ? numberArrayIn(text, from) : undefined;
    if (numbers !== undefined) return numbers;
    if (!this.#withLongs || to - from < LONG_LENGTH_MIN) return valueIn(text, from, to);
    const literal = text.toString('utf8', from, to);
    return isNestedAt(text, from) ? parseWithLongs(literal) : numberOfText(literal);
  }

  #parse(text: string): Json {
    if (this.#isExact) return parseExact(text);
    return this.#withLongs ? parseWithLongs(text) : (JSON.parse(text) as Json);
  }
}

/** Sorts the nodes in place by where their values start. The items of a scan mostly share one order. */
function inTextOrder(nodes: FieldNode[], spans: Spans, base: number): FieldNode[] {
  let last = 0;
  for (const { index } of nodes) {
    const start = spans[base + 2 * index] as number;
    if (start === 0) continue;
    if (start < last)
      return nodes.sort(
        (a, b) => (spans[base + 2 * a.index] as number) - (spans[base + 2 * b.index] as number),
      );
    last = start;
  }
  return nodes;
}
