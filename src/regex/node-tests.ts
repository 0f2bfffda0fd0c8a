/** What the backtracking matcher tests for the leaves of a pattern's tree. */
import { cachedClass } from './character-class.ts';
import { testsOf } from './large-classes.ts';
import type { Anchor, PatternNode } from './pattern-node.ts';
import { InvalidPattern } from './pattern-tree.ts';
import { re2 } from './re2.ts';
import { isUnicodeBoundary } from './unicode-classes.ts';

type PlaceTest = (text: string, place: number) => boolean;

const WORD = /\w/;

function isBoundary(text: string, place: number): boolean {
  return WORD.test(text.charAt(place - 1)) !== WORD.test(text.charAt(place));
}

const ANCHORS: Readonly<Record<Anchor, PlaceTest>> = {
  '\\A': (_, place) => place === 0,
  '\\z': (text, place) => place === text.length,
  '\\Z': (text, place) => place === text.length || (place === text.length - 1 && text.endsWith('\n')),
  '^': (text, place) => place === 0 || (place < text.length && text.charAt(place - 1) === '\n'),
  $: (text, place) => place === text.length || text.charAt(place) === '\n',
  '\\b': isBoundary,
  '\\B': (text, place) => !isBoundary(text, place),
};

export function placeTestOf({ anchor, isUnicode }: PatternNode & { kind: 'anchor' }): PlaceTest {
  return isUnicode ? (text, place) => isUnicodeBoundary(text, place) === (anchor === '\\b') : ANCHORS[anchor];
}

/** @throws InvalidPattern if the library rejects the class. */
export function characterTestOf(node: PatternNode & { kind: 'character' }): (code: number) => boolean {
  const only = node.literal?.codePointAt(0);
  if (only !== undefined) return (code) => code === only;
  try {
    const tests = testsOf([node]);
    return cachedClass((character) => tests.some((has) => has(character)));
  } catch (error) {
    if (error instanceof re2().RE2JSException) throw new InvalidPattern(error.message);
    throw error;
  }
}
