/** Derives from ICU which of the characters outside a collation table (collation-table.ts) compare equal. */
import type { UnlistedCharacters } from '../../../resource/index.ts';

type Run = [first: number, count: number, stride: number, offset: number];

/** The blocks beyond the table, without those of Han, Hangul and Tangut, which equal only themselves. */
const BLOCKS = [
  [0x700, 0x33ff],
  [0xa000, 0xabff],
  [0xd7b0, 0xd7ff],
  [0xf900, 0x16fff],
  [0x1aff0, 0x1fbff],
  [0x2f800, 0x2fa1f],
  [0xe0000, 0xe01ef],
] as const;
/**
 * Only letters and digits are recorded: adding equal symbols and marks of all scripts would double a table's
 * size.
 */
const LETTER_OR_DIGIT = /[\p{L}\p{Nd}]/u;
const UNASSIGNED = /\p{Cn}/u;

const pointOf = (character: string): number => character.codePointAt(0) as number;

/** `listed` are the characters of the table. */
export function deriveUnlisted(
  listed: readonly string[],
  compare: (a: string, b: string) => number,
): UnlistedCharacters {
  const isListed = new Set(listed);
  const [decomposed, ignored, others]: [string[], string[], string[]] = [[], [], []];
  for (const [first, last] of BLOCKS) {
    for (let point = first as number; point <= last; point++) {
      const character = String.fromCodePoint(point);
      if (isListed.has(character) || UNASSIGNED.test(character)) continue;
      const plain = character.normalize('NFKD');
      if (compare(character, '') === 0) ignored.push(character);
      else if (plain !== character && compare(plain, character) === 0) decomposed.push(character);
      else if (plain === character && LETTER_OR_DIGIT.test(character)) others.push(character);
    }
  }
  const pairs: [point: number, offset: number][] = [];
  // The sort is stable, so each class starts with a listed character if it has one.
  let head = '';
  for (const character of [...listed, ...others].sort(compare)) {
    if (compare(head, character) !== 0) head = character;
    else if (!isListed.has(character)) pairs.push([pointOf(character), pointOf(head) - pointOf(character)]);
  }
  return { decomposed: rangesOf(decomposed), ignored: rangesOf(ignored), runs: runsOf(pairs) };
}

export function runsOf(pairs: [point: number, offset: number][], strideMax = 2): Run[] {
  const runs: Run[] = [];
  for (const [point, offset] of pairs.sort(([a], [b]) => a - b)) {
    const run = runs.at(-1);
    if (run?.[1] === 1 && run[3] === offset && point - run[0] <= strideMax) run[2] = point - run[0];
    if (run?.[3] === offset && run[0] + run[1] * run[2] === point) run[1]++;
    else runs.push([point, 1, 1, offset]);
  }
  return runs;
}

/**
 * The ranges of a regular expression's character class. The characters must be non-ASCII: none is escaped.
 */
export function rangesOf(characters: readonly string[]): string {
  const runs = runsOf(
    characters.map((character) => [pointOf(character), 0]),
    1,
  );
  return runs
    .map(
      ([first, count]) =>
        String.fromCodePoint(first) + (count > 1 ? `-${String.fromCodePoint(first + count - 1)}` : ''),
    )
    .join('');
}
