/**
 * The index terms for which Azure charges a write: an item's distinct indexed paths, and its distinct pairs
 * of such a path and a value. Objects and arrays are values too, and an array's elements share one path.
 *
 * The counter listens to the pass that validates an item, and keeps a 30-bit hash of each term. It samples a
 * long value, so it can miss a change that keeps the length.
 *
 * A vector of the embedding policy is one long value, which counts as many terms.
 */
import {
  behindSpace,
  endOfScalar,
  endOfString,
  endOfValue,
  isNestedAt,
  type MemberCursor,
  spells,
} from '../base/index.ts';
import {
  type IndexingPolicy,
  type JsonListener,
  SYSTEM_PROPERTIES,
  type VectorEmbedding,
} from '../resource/index.ts';
import { compileRules, type PathRules } from './path-rules.ts';

/** Hashes, which may repeat. `_ts` has none. */
export type ChargedTerms = readonly number[];

interface Rule {
  readonly isIndexed: boolean;
  /** By the hash of the quoted name. */
  readonly children: ReadonlyMap<number, Rule> | undefined;
  /** A bit for the five lowest bits of each child's hash, which spares most lookups. */
  readonly childBits: number;
  /** Whether the paths below it that the policy does not name are indexed. */
  readonly inherits: boolean;
  /** The further terms of an array at this path. */
  readonly vectorTerms: number;
}

const ALL: Rule = { isIndexed: true, children: undefined, childBits: 0, inherits: true, vectorTerms: 0 };
const NONE: Rule = { ...ALL, isIndexed: false, inherits: false };
/** For each of a vector's two indexes. Both are fitted to Azure's sample with 1,536 dimensions. */
const TERMS_PER_DIMENSION = { vector: 1 / 16, range: 1 / 4 };
const ELEMENT = 1;
/** A hash takes this many bytes from the end of a token, and about as many from the rest. */
const SAMPLE_BYTES = 16;
const COMMA = 0x2c;
const BRACKET = 0x5b;
const CLOSING_BRACKET = 0x5d;
const BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;
const RID = Buffer.from('"_rid"');

/** The open values, from the item down. One pass runs at a time. */
const rules: Rule[] = [];
const paths: number[] = [0];
const contents: number[] = [0];

export class TermCounter implements JsonListener {
  /** How many paths the policy names, if it indexes no others at the top of an item. */
  readonly namedPaths: number | undefined;
  readonly #root: Rule;
  #terms: number[] = [];
  #depth = 0;

  private constructor(
    given: PathRules,
    { includedPaths }: IndexingPolicy,
    embeddings: readonly VectorEmbedding[],
  ) {
    const root = ruleOf(given, false);
    const children = new Map(root.children).set(hashOfName('id'), ALL);
    for (const name of SYSTEM_PROPERTIES) children.set(hashOfName(name), NONE);
    this.#root = embeddings.reduce<Rule>((rule, embedding) => withVector(rule, embedding.path, embedding), {
      ...withChildren(root, children),
      isIndexed: false,
    });
    const named = [...children.values()].filter((rule) => rule !== NONE).length;
    this.namedPaths = root.inherits ? undefined : Math.min(named, includedPaths.length + 1);
  }

  /** Undefined if the policy indexes nothing. */
  static of(policy: IndexingPolicy, embeddings: readonly VectorEmbedding[] = []): TermCounter | undefined {
    const given = compileRules(policy, [], []);
    return given && new TermCounter(given, policy, embeddings);
  }

  /** Begins an item. The pass that follows fills the list. */
  begin(): ChargedTerms {
    rules[0] = this.#root;
    this.#depth = 0;
    this.#terms = [];
    return this.#terms;
  }

  /** For a text that no pass of the write validates, such as the version that it replaces. */
  termsOf(text: Buffer): ChargedTerms {
    const terms = this.begin();
    this.#skim(text, behindSpace(text, 0));
    return terms;
  }

  termsOfMember({ text, from, nameTo, valueFrom }: MemberCursor): ChargedTerms {
    const terms = this.begin();
    if (this.enter(text, from, nameTo)) this.leave(text, valueFrom, this.#skim(text, valueFrom));
    return terms;
  }

  /** Visits what lies within a valid value, and returns its end. */
  #skim(text: Buffer, from: number): number {
    if (!isNestedAt(text, from)) return endOfScalar(text, from);
    const isObject = text[from] === BRACE;
    let at = behindSpace(text, from + 1);
    if (text[at] === (isObject ? CLOSING_BRACE : CLOSING_BRACKET)) return at + 1;
    for (;;) {
      // The system properties come last.
      if (this.#depth === 0 && spells(text, at, RID)) return text.length;
      const nameTo = isObject ? endOfString(text, at) : at;
      const valueFrom = isObject ? behindSpace(text, behindSpace(text, nameTo) + 1) : at;
      const isEntered = this.enter(text, at, nameTo);
      const to = isEntered ? this.#skim(text, valueFrom) : endOfValue(text, valueFrom);
      if (isEntered) this.leave(text, valueFrom, to);
      at = behindSpace(text, to);
      if (text[at] !== COMMA) return at + 1;
      at = behindSpace(text, at + 1);
    }
  }

  enter(text: Buffer, nameFrom: number, nameTo: number): boolean {
    const parent = rules[this.#depth] as Rule;
    const name = nameFrom === nameTo ? ELEMENT : hashOf(text, nameFrom, nameTo);
    const named = (parent.childBits >>> name) & 1 ? parent.children?.get(name) : undefined;
    const rule = named ?? (parent.inherits ? ALL : NONE);
    if (rule === NONE) return false;
    const depth = ++this.#depth;
    rules[depth] = rule;
    paths[depth] = mix(paths[depth - 1] as number, name);
    contents[depth] = 0;
    return true;
  }

  leave(text: Buffer, from: number, to: number): void {
    const depth = this.#depth--;
    const path = paths[depth] as number;
    const { isIndexed, vectorTerms } = rules[depth] as Rule;
    const isVector = vectorTerms > 0 && text[from] === BRACKET;
    const isVisited = !isVector && isNestedAt(text, from);
    const term = mix(~path, isVisited ? (contents[depth] as number) : hashOf(text, from, to));
    contents[depth - 1] = ((contents[depth - 1] as number) + term) & HASH_MASK;
    if (isIndexed) this.#terms.push(path, term);
    if (isVector) for (let n = 0; n < vectorTerms; n++) this.#terms.push(mix(term, n));
  }
}

/** V8 keeps such integers unboxed on every platform. */
const HASH_MASK = 0x3fff_ffff;

function ruleOf(given: PathRules, inherited: boolean): Rule {
  const inherits = given.subtree ?? inherited;
  const isIndexed = given.value ?? inherits;
  const children = new Map(
    [...given.children].map(([name, child]) => [hashOfName(name), ruleOf(child, inherits)]),
  );
  if (given.element !== undefined) children.set(ELEMENT, ruleOf(given.element, inherits));
  return isIndexed || inherits || children.size > 0
    ? withChildren({ ...NONE, isIndexed, inherits }, children)
    : NONE;
}

function withChildren(rule: Rule, children: ReadonlyMap<number, Rule>): Rule {
  return { ...rule, children, childBits: [...children.keys()].reduce((bits, name) => bits | (1 << name), 0) };
}

/** `path` leads from `rule` to the embedding. */
function withVector(rule: Rule, [name, ...rest]: readonly string[], embedding: VectorEmbedding): Rule {
  const step = name === undefined ? ELEMENT : hashOfName(name);
  const child = rule.children?.get(step) ?? (rule.inherits ? ALL : NONE);
  if (name !== undefined)
    return withChildren(rule, new Map(rule.children).set(step, withVector(child, rest, embedding)));
  const { vector, range } = TERMS_PER_DIMENSION;
  const share = (embedding.indexType === undefined ? 0 : vector) + (child.isIndexed ? range : 0);
  return { ...NONE, isIndexed: rule.isIndexed, vectorTerms: Math.ceil(share * embedding.dimensions) };
}

function hashOfName(name: string): number {
  const quoted = Buffer.from(JSON.stringify(name));
  return hashOf(quoted, 0, quoted.length);
}

function hashOf(text: Buffer, from: number, to: number): number {
  let hash = to - from;
  const tail = Math.max(from, to - SAMPLE_BYTES);
  const step = 1 + (((tail - from) / SAMPLE_BYTES) | 0);
  for (let at = from; at < tail; at += step) hash = Math.imul(hash ^ (text[at] as number), 0x0100_0193);
  for (let at = tail; at < to; at++) hash = Math.imul(hash ^ (text[at] as number), 0x0100_0193);
  return hash & HASH_MASK;
}

function mix(a: number, b: number): number {
  const hash = Math.imul(Math.imul(a, 0x9e37_79b1) ^ b, 0x85eb_ca6b);
  return (hash ^ (hash >>> 15)) & HASH_MASK;
}

/** Serves the usual items; a larger one gets a table of its own. */
const TABLE = new Int32Array(4096);
const CHANGED_IN_PLACE_MAX = 3;
const [IN_OLD, IN_NEW] = [1, 2];

/** How many distinct terms only one of two versions has. */
export function changedTerms(old: ChargedTerms, now: ChargedTerms): number {
  const aligned = old.length === now.length ? changedInPlace(old, now) : undefined;
  if (aligned !== undefined) return aligned;
  const size = 2 << (32 - Math.clz32(old.length + now.length));
  const table = size > TABLE.length ? new Int32Array(size) : TABLE.fill(0, 0, size);
  return addTerms(table, size - 1, old, IN_OLD) + addTerms(table, size - 1, now, IN_NEW);
}

/** Most updates keep an item's shape and change a few values, which need no table. Undefined for more. */
function changedInPlace(old: ChargedTerms, now: ChargedTerms): number | undefined {
  let [count, places] = [0, 0];
  for (let at = 0; at < old.length; at++) {
    const gone = old[at] as number;
    const come = now[at] as number;
    if (gone === come) continue;
    if (++places > CHANGED_IN_PLACE_MAX) return undefined;
    if (old.indexOf(gone) === at && !now.includes(gone)) count++;
    if (now.indexOf(come) === at && !old.includes(come)) count++;
  }
  return count;
}

/** A slot holds a term and, in two bits, the versions that have it. Returns the change of the count. */
function addTerms(table: Int32Array, mask: number, terms: ChargedTerms, version: number): number {
  let change = 0;
  for (let place = 0; place < terms.length; place++) {
    const term = terms[place] as number;
    let at = term & mask;
    while (table[at] !== 0 && (table[at] as number) >>> 2 !== term) at = (at + 1) & mask;
    const slot = table[at] as number;
    if ((slot & version) === 0) change += slot === 0 ? 1 : -1;
    table[at] = slot | (term << 2) | version;
  }
  return change;
}
