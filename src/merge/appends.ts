/**
 * Where patches merge by path, an array is one value, and the higher-ranked edit of it wins. But concurrent
 * appends must all stay. So an edit that appends also logs its array's *tail*: which recent writes added the
 * last elements. If it wins, it takes from each loser's tail the elements that it had not seen.
 */
import { type Json, stringifyJson } from '../base/index.ts';
import { compareDots, type Dot, sameDot } from '../causality/index.ts';
import { isAtOrAbove, isSamePath, type PathEdit, type TailPart } from '../resource/index.ts';
import { valueInBody } from './body-value.ts';
import type { PendingEdit, PlacedEdit } from './edit-kinds.ts';
import type { Patch } from './operation.ts';

/** The elements that one write appended. */
interface Appended extends Omit<TailPart, 'count'> {
  readonly elements: readonly Json[];
}

function appendedIn({ value, tail = [] }: PlacedEdit): Appended[] {
  if (!Array.isArray(value)) return [];
  let end = value.length - tail.reduce((sum, { count }) => sum + count, 0);
  return tail.map(({ count, ...part }) => {
    end += count;
    return { ...part, elements: value.slice(end - count, end) };
  });
}

/** The winner's tail with the concurrent appends to its path, in the order of their turns. */
function joinedTail(winner: PlacedEdit, pending: readonly PendingEdit[]): Appended[] {
  const unseen = new Map<string, Appended>();
  for (const edit of pending) {
    if (edit === winner || edit.kind !== 'placed' || !isSamePath(edit.path, winner.path)) continue;
    for (const part of appendedIn(edit))
      if (!winner.context.covers(part.dot)) unseen.set(`${part.dot.origin} ${part.dot.n}`, part);
  }
  return [...appendedIn(winner), ...unseen.values()].sort(
    (a, b) => a.turn - b.turn || compareDots(a.dot, b.dot),
  );
}

/** The value of an edit that has won its path among the `pending` edits of its lineage. */
export function winningValue(winner: PlacedEdit, pending: readonly PendingEdit[]): Json | undefined {
  const { value, tail } = winner;
  if (tail === undefined || !Array.isArray(value)) return value;
  const head = value.slice(0, value.length - tail.reduce((sum, { count }) => sum + count, 0));
  return [...head, ...joinedTail(winner, pending).flatMap(({ elements }) => elements)];
}

interface Appender {
  readonly dot: Dot;
  readonly time: number;
  /** The item before the patch. */
  readonly body: Uint8Array;
  readonly pending: readonly PendingEdit[];
  readonly isStable: (dot: Dot) => boolean;
}

/** The patch that a region logs, with a tail for each edit that only appends. */
export function withTails({ base, edits }: Patch, appender: Appender): Patch {
  const pending = appender.pending.filter((edit) => sameDot(edit.base, base));
  return { base, edits: edits.map((edit) => withTail(edit, { ...appender, pending })) };
}

function withTail(edit: PathEdit, { dot, time, body, pending, isStable }: Appender): PathEdit {
  if (edit.kind !== 'set' || edit.isAppend !== true || !Array.isArray(edit.value)) return edit;
  const old = valueInBody(body, edit.path) ?? [];
  const text = stringifyJson(old);
  if (!Array.isArray(old) || stringifyJson(edit.value.slice(0, old.length)) !== text) return edit;
  const shown = pending
    .filter((one): one is PlacedEdit => one.kind === 'placed' && isSamePath(one.path, edit.path))
    .find((one) => stringifyJson(winningValue(one, pending) ?? null) === text);
  // A write that set the array is a part without elements, so that its loss can be reported.
  const earlier = shown?.tail
    ? joinedTail(shown, pending)
    : shown
      ? [{ dot: shown.dot, turn: 0, elements: [] }]
      : [];
  const from = earlier.findIndex((part) => !isStable(part.dot));
  const tail = (from < 0 ? [] : earlier.slice(from)).map(({ elements, ...part }) => ({
    ...part,
    count: elements.length,
  }));
  const turn = Math.max(time, (earlier.at(-1)?.turn ?? 0) + 1);
  return { ...edit, tail: [...tail, { dot, turn, count: edit.value.length - old.length }] };
}

/** The writes whose changes are lost when `winner` beats `loser`. */
export function beatenWrites(loser: PlacedEdit, winner: PlacedEdit): Dot[] {
  const isJoined = winner.tail !== undefined && isAtOrAbove(loser.path, winner.path);
  const dots = loser.tail?.flatMap(({ dot, count }) => (isJoined && count > 0 ? [] : dot)) ?? [loser.dot];
  return dots.filter((dot) => !winner.context.covers(dot));
}
