/** The patterns of `LIKE`. As in Cassandra, `%` is a wildcard only as the first or the last character. */
import { refuse } from '../errors.ts';

export interface LikePattern {
  readonly text: string;
  /** Where `text` must stand in a value. */
  readonly place: 'start' | 'end' | 'anywhere' | 'whole';
}

export function parseLike(pattern: string): LikePattern {
  const [isOpenAtStart, isOpenAtEnd] = [pattern.startsWith('%'), pattern.endsWith('%')];
  const text = pattern.slice(Number(isOpenAtStart), isOpenAtEnd ? -1 : undefined);
  if (text === '') refuse("LIKE value can't be empty.");
  if (isOpenAtStart) return { text, place: isOpenAtEnd ? 'anywhere' : 'end' };
  return { text, place: isOpenAtEnd ? 'start' : 'whole' };
}

export function matchesLike({ text, place }: LikePattern, value: string): boolean {
  if (place === 'anywhere') return value.includes(text);
  if (place === 'whole') return value === text;
  return place === 'start' ? value.startsWith(text) : value.endsWith(text);
}
