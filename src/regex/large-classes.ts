/**
 * Tests characters against classes that are too expensive for the library (`re2js`) to compile.
 *
 * The library copies the table of each Unicode class, and to ignore case it visits each character of a range.
 * Some patterns would take seconds to compile, without yielding. So such a class is never built: each
 * character that a search meets is tested against the class's members, one by one.
 */
import type { RE2JS } from 're2js';
import { nameOf } from './automaton-tree.ts';
import type { Re2Class } from './pattern-node.ts';
import { workOfClass } from './pattern-size.ts';
import { re2 } from './re2.ts';

export type CharacterTest = (character: string) => boolean;

/** The most work for which the library builds a single class. See `workOfClass`. */
const CLASS_WORK_MAX = 64;
const CLASS_MEMBER = String.raw`\\(?:[xpP]\{[^}]*\}|x..|[0-7]{1,3}|[pP]?.)|[^\]\\]`;
const NAMED_CLASS = String.raw`\[:\^?[a-z]+:\]|\\[dDsSwW]|\\[pP](?:\{[^}]*\}|.)`;
const MEMBERS = new RegExp(`(${NAMED_CLASS})|(\\]|${CLASS_MEMBER})(?:-(${CLASS_MEMBER}))?`, 'gsu');
const UNICODE_CLASS = /\\[pP](?:\{[^}]*\}|.)|\\./gsu;
const CONTROL_CODES: Readonly<Record<string, number>> = { a: 7, t: 9, n: 10, v: 11, f: 12, r: 13 };
/** No code point from this one on has a case. */
const CASED_END = 0x1f000;

/** Needs no eviction: only valid class names are stored, and there are a few hundred of them. */
const namedClasses = new Map<string, RE2JS>();
const caseVariants = new Map<string, readonly number[]>();
let casedCharacters: string | undefined;

/**
 * A class of the same validity that compiles quickly, because it has no Unicode classes.
 * @throws RE2JSException for a Unicode class that does not exist.
 */
export function outlineOf(source: string): string {
  return source.replace(UNICODE_CLASS, (escaped) => {
    if (!/^\\[pP]/.test(escaped)) return escaped;
    namedClass(escaped, false);
    return '\\d';
  });
}

/**
 * A character is in one of the classes if it passes one of these tests.
 * @throws RE2JSException unless the classes are valid.
 */
export function testsOf(classes: readonly Re2Class[]): CharacterTest[] {
  const tests = classes.filter(isLarge).map(testByMembers);
  const small = classes.filter((one) => !isLarge(one));
  if (small.length === 0) return tests;
  const regex = re2().RE2JS.compile(nameOf(small));
  return [(character) => regex.testExact(character), ...tests];
}

function isLarge(one: Re2Class): boolean {
  return workOfClass(one) > CLASS_WORK_MAX;
}

function testByMembers({ source, flags }: Re2Class): CharacterTest {
  re2().RE2JS.compile(outlineOf(source));
  const ignoresCase = flags.includes('i');
  const isNegated = source.startsWith('[^');
  const members = source.startsWith('[') ? source.slice(isNegated ? 2 : 1, -1) : source;
  const named = new Set<RE2JS>();
  const ranges: (readonly [number, number])[] = [];
  for (const [, name, low = '', high = low] of members.matchAll(MEMBERS)) {
    if (name === undefined) ranges.push([codeOf(low), codeOf(high)]);
    else named.add(namedClass(name, ignoresCase));
  }
  return (character) => {
    const codes = ignoresCase ? variantsOf(character) : [character.codePointAt(0) ?? 0];
    const isInRange = ranges.some(([low, high]) => codes.some((code) => code >= low && code <= high));
    return (isInRange || [...named].some((one) => one.testExact(character))) !== isNegated;
  };
}

function namedClass(name: string, ignoresCase: boolean): RE2JS {
  const source = `${ignoresCase ? '(?i)' : ''}[${name}]`;
  const regex = namedClasses.get(source) ?? re2().RE2JS.compile(source);
  namedClasses.set(source, regex);
  return regex;
}

function codeOf(member: string): number {
  if (!member.startsWith('\\')) return member.codePointAt(0) ?? 0;
  if (member.startsWith('\\x')) return Number.parseInt(member.replace(/^..\{?/, ''), 16);
  if (/^\\[0-7]/.test(member)) return Number.parseInt(member.slice(1), 8);
  return CONTROL_CODES[member.slice(1)] ?? member.codePointAt(1) ?? 0;
}

/** The code points that the library matches with `character` when it ignores case, including its own. */
function variantsOf(character: string): readonly number[] {
  const own = character.codePointAt(0) ?? 0;
  if (!/\p{Cased}/u.test(character)) return [own];
  let variants = caseVariants.get(character);
  if (variants === undefined) {
    casedCharacters ??= allCased();
    const found = [own];
    const { RE2JS } = re2();
    const matcher = RE2JS.compile(character, RE2JS.CASE_INSENSITIVE).matcher(casedCharacters);
    while (matcher.find()) found.push(matcher.group()?.codePointAt(0) ?? own);
    variants = found;
    caseVariants.set(character, variants);
  }
  return variants;
}

function allCased(): string {
  let all = '';
  for (let code = 0; code < CASED_END; code++) all += String.fromCodePoint(code);
  return all.replace(/\P{Cased}+/gu, '');
}
