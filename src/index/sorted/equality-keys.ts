/**
 * The keys of a unique index under a collation: two strings get the same key exactly if the collation takes
 * them as equal.
 *
 * The collation's table of weights lists only some characters. For the others, `EqualCharacters` says which
 * are equal, which decompose and which are ignored. A text is normalized, and each character is replaced by
 * one representative of its equals. Listed characters then get the table's key, and the rest their code
 * points. The keys say nothing about order.
 */
import type { EqualCharacters } from '../../resource/index.ts';
import type { CollationKey, CollationKeys } from './collation-keys.ts';

const ASCII = /^[ -~]*$/;
/** Stands for a character without weight, which still keeps its neighbours from forming a contraction. */
const JOINER = '\u034f';

export class EqualityKeys {
  readonly #table: CollationKeys;
  readonly #equals: Map<string, string>;
  readonly #contracted: ReadonlyMap<string, string>;
  readonly #contractions: RegExp;
  readonly #assigned: RegExp;
  readonly #decomposed: RegExp;
  readonly #ignored: RegExp;

  constructor(table: CollationKeys, equals: EqualCharacters) {
    this.#table = table;
    this.#equals = new Map(equals.spellings);
    for (const [first, count, stride, offset] of equals.runs)
      for (let point = first; point < first + count * stride; point += stride)
        this.#equals.set(String.fromCodePoint(point), String.fromCodePoint(point + offset));
    this.#contracted = new Map(equals.contractions);
    const longestFirst = [...this.#contracted.keys()].sort((a, b) => b.length - a.length);
    const escaped = longestFirst.map((text) => text.replace(/[$()*+./?[\\\]^{|}]/g, '\\$&'));
    this.#contractions = new RegExp([...escaped, '[]'].join('|'), 'gu');
    this.#assigned = new RegExp(`[${equals.assigned}]+`, 'gu');
    this.#decomposed = new RegExp(`[${equals.decomposed}]`, 'u');
    this.#ignored = new RegExp(`[${equals.ignored}]`, 'u');
  }

  /** The table's key for each run of listed characters, with the unlisted characters between them. */
  keyOf(text: string): CollationKey {
    if (ASCII.test(text)) return this.#table.keyOf(text);
    const normal = text
      .replace(this.#assigned, (known) => known.normalize('NFD'))
      .replace(this.#contractions, (parts) => this.#contracted.get(parts) as string);
    let key = '';
    let run = '';
    for (const character of this.#respelled(normal)) {
      if (this.#table.lists(character)) run += character;
      else {
        key += `${this.#table.keyOf(run).key.slice(0, -1)}\x01${character.codePointAt(0)};`;
        run = '';
      }
    }
    return { key: key + this.#table.keyOf(run).key, fit: 'unordered' };
  }

  /** Replaces each character by the text that stands for all its equals. */
  #respelled(text: string): string {
    let respelled = '';
    for (const character of text) {
      const equal = this.#decomposed.test(character)
        ? character.normalize('NFKD')
        : this.#equals.get(character);
      if (this.#ignored.test(character)) respelled += JOINER;
      else respelled += equal === undefined ? character : this.#respelled(equal);
    }
    return respelled;
  }
}
