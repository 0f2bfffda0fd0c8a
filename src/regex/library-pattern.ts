/**
 * A pattern with large character classes would take the library (`re2js`) too long to compile. So it compiles
 * only the *outline* (see `outlineOf`), which tells the pattern's validity, size and groups. `NfaSearch` runs
 * every search of such a pattern, from the original text.
 */
import type { RE2JS } from 're2js';
import { outlineOf } from './large-classes.ts';
import { re2 } from './re2.ts';
import type { Re2Source } from './re2-syntax.ts';

const originals = new WeakMap<RE2JS, { readonly source: string; readonly flags: number }>();

/** @throws RE2JSException unless the pattern is valid. */
export function compileOutline(source: string, flags: number): RE2JS {
  const { RE2JS } = re2();
  const outline = RE2JS.compile(outlineOf(source), flags & ~RE2JS.CASE_INSENSITIVE);
  originals.set(outline, { source, flags });
  return outline;
}

/** An outline matches other texts than its original, so the library must never search with it. */
export function isOutline(regex: RE2JS): boolean {
  return originals.has(regex);
}

export function sourceOf(regex: RE2JS): Re2Source {
  const { source, flags } = originals.get(regex) ?? { source: regex.pattern(), flags: regex.flags() };
  const { CASE_INSENSITIVE: i, MULTILINE: m, DOTALL: s } = re2().RE2JS;
  const given = Object.entries({ i, m, s }).filter(([, bit]) => (flags & bit) !== 0);
  return { source, flags: given.map(([flag]) => flag).join(''), groupCount: regex.groupCount() };
}
