import { spells, valueIn } from '../base/index.ts';

const BACKSLASH = 0x5c;

/** Looks up a member's name among a few known ones by its JSON bytes, without making a string of it. */
export class NameTable<T> {
  readonly #byName: ReadonlyMap<string, T>;
  /** By the length of the name's usual spelling, with its quotes. */
  readonly #byLength = new Map<number, { readonly quoted: Buffer; readonly value: T }[]>();

  constructor(byName: ReadonlyMap<string, T>) {
    this.#byName = byName;
    for (const [name, value] of byName) {
      const quoted = quotedName(name);
      this.#byLength.set(quoted.length, [...(this.#byLength.get(quoted.length) ?? []), { quoted, value }]);
    }
  }

  /** The value for the quoted name between `from` and `to`, if it has one. */
  at(text: Buffer, from: number, to: number): T | undefined {
    const alike = this.#byLength.get(to - from);
    if (alike !== undefined)
      for (const { quoted, value } of alike) if (spells(text, from, quoted)) return value;
    for (let at = from; at < to; at++)
      if (text[at] === BACKSLASH) return this.#byName.get(valueIn(text, from, to) as string);
    return undefined;
  }
}

/** Not from Buffer's pool: a long-lived buffer would pin the pool's slab of short-lived neighbours. */
export function quotedName(name: string): Buffer {
  const text = JSON.stringify(name);
  return Buffer.alloc(Buffer.byteLength(text), text);
}
