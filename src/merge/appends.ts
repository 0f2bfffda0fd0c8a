/**
 * Where patches merge by path, an array is one value, and the higher-ranked edit of it wins. But concurrent
 * appends must all stay, also those to arrays inside it. So an edit that appends also logs its value's
 * *append tail*: which recent writes added the last elements of each array. If it wins, it takes from each
 * loser's tail the elements that it had not seen.
 */
import { cloneJson, isJsonObject, type Json, stringifyJson } from '../base/index.ts';
import { compareDots, type Dot } from '../causality/index.ts';
import {
  hashOfValue,
  isAtOrAbove,
  isSamePath,
  type PathEdit,
  pointedValue,
  type TailPart,
} from '../resource/index.ts';
import { valueInBody } from './body-value.ts';
import type { PendingEdit, PlacedEdit } from './edit-kinds.ts';
import type { Patch } from './operation.ts';

type Path = readonly string[];
type Tailed = Pick<PlacedEdit, 'value' | 'tail' | 'context'>;

/** The elements that one write appended to one array of `source`. */
interface Appended extends TailPart {
  readonly elements: readonly Json[];
  readonly source: Split;
}

/** An edit's value, taken apart. `owners` has the write that appended each element, by the element's path. */
interface Split {
  readonly edit: Tailed;
  readonly head: Json;
  readonly parts: Appended[];
  readonly owners: Map<string, { readonly dot: Dot; readonly offset: number }>;
}

const nameOf = ({ origin, n }: Dot, path: Path = []): string => JSON.stringify([origin, n, path]);

function split(edit: Tailed, isNested: boolean): Split {
  const source: Split = { edit, head: cloneJson(edit.value ?? []), parts: [], owners: new Map() };
  for (const { dot, turn, count, within } of edit.tail?.toReversed() ?? []) {
    const array = pointedValue(source.head, within) as Json[];
    source.parts.push({ dot, turn, count, within, source, elements: array.splice(array.length - count) });
    for (let offset = 0; isNested && offset < count; offset++)
      source.owners.set(JSON.stringify([...within, String(array.length + offset)]), { dot, offset });
  }
  source.parts.reverse();
  return source;
}

/** The winner with its rivals' appends, in the order of their turns. `lost` are those that found no array. */
export function joinAppends(
  winner: Tailed,
  rivals: readonly Tailed[],
): { readonly value: Json; readonly tail: TailPart[]; readonly lost: Dot[] } {
  const isNested = [winner, ...rivals].some(({ tail }) => tail?.some(({ within }) => within.length > 0));
  const { head: value, parts } = split(winner, isNested);
  const [tail, lost]: [TailPart[], Dot[]] = [[], []];
  const sources = new Map<string, Tailed>();
  for (const rival of rivals) {
    const mayHaveMoved = missesAssignment(winner, rival) || missesAssignment(rival, winner);
    for (const part of split(rival, isNested).parts) {
      if (winner.context.covers(part.dot) || (sources.get(nameOf(part.dot)) ?? rival) !== rival) continue;
      sources.set(nameOf(part.dot), rival);
      if (mayHaveMoved && part.within.length > 0) lost.push(part.dot);
      else parts.push(part);
    }
  }
  const starts = new Map<string, number>();
  for (const part of parts.sort((a, b) => a.turn - b.turn || compareDots(a.dot, b.dot))) {
    const { dot, turn, count, elements } = part;
    const within = placeOf(part, value, starts);
    const array = within && pointedValue(value, within);
    if (within === undefined || !Array.isArray(array)) {
      lost.push(dot);
      continue;
    }
    if (isNested) starts.set(nameOf(dot, within), array.length);
    for (const element of elements) array.push(element);
    tail.push({ dot, turn, count, within });
  }
  return { value, tail, lost };
}

function missesAssignment({ context }: Tailed, { tail = [] }: Tailed): boolean {
  return tail.some(({ dot, count }) => count === 0 && !context.covers(dot));
}

/** The path of the part's array in `value`, where each write's elements begin at `starts`. */
function placeOf({ within, source }: Appended, value: Json, starts: Map<string, number>): Path | undefined {
  const place: string[] = [];
  for (const [depth, name] of within.entries()) {
    const seen = within.slice(0, depth + 1);
    const owner = source.owners.get(JSON.stringify(seen));
    const start = owner && starts.get(nameOf(owner.dot, place));
    place.push(owner && start !== undefined ? String(start + owner.offset) : name);
    const [was, is] = [pointedValue(source.edit.value ?? null, seen), pointedValue(value, place)];
    if (hashWithoutArrays(was) !== hashWithoutArrays(is)) return undefined;
  }
  return place;
}

/** No append changes this hash, so it confirms an element. */
function hashWithoutArrays(value: Json | undefined): number {
  if (!isJsonObject(value)) return hashOfValue(Array.isArray(value) ? [] : value);
  return hashOfValue(
    Object.fromEntries(Object.keys(value).map((name) => [name, hashWithoutArrays(value[name])])),
  );
}

function editsAt(path: Path, pending: readonly PendingEdit[]): PlacedEdit[] {
  return pending.filter((one): one is PlacedEdit => one.kind === 'placed' && isSamePath(one.path, path));
}

/** An edit that has won its path among the `pending` edits of its lineage, with their appends. */
export function asWinner(winner: PlacedEdit, pending: readonly PendingEdit[]): Omit<Tailed, 'context'> {
  const rivals = winner.tail && editsAt(winner.path, pending).filter((one) => one !== winner && one.tail);
  return rivals?.length ? joinAppends(winner, rivals) : winner;
}

interface Appender {
  readonly dot: Dot;
  readonly time: number;
  /** The item before the patch. */
  readonly body: Uint8Array;
  /** The edits of the patch's lineage. */
  readonly pending: () => readonly PendingEdit[];
  readonly isStable: (dot: Dot) => boolean;
}

/** The patch that a region logs, with a tail for each edit that only appends. */
export function withTails({ base, edits }: Patch, appender: Appender): Patch {
  return { base, edits: edits.map((edit) => withTail(edit, appender)) };
}

function withTail(edit: PathEdit, appender: Appender): PathEdit {
  if (edit.kind !== 'set' || edit.isAppend !== true || !Array.isArray(edit.value)) return edit;
  const { dot, time, body, isStable } = appender;
  const old = valueInBody(body, edit.path) ?? [];
  const added: Growth[] = [];
  if (!hasOnlyGrown(old, edit.value, [], added) || added.length === 0) return edit;
  const [text, pending] = [stringifyJson(old), appender.pending()];
  const shown = editsAt(edit.path, pending).find(
    (one) => stringifyJson(asWinner(one, pending).value ?? null) === text,
  );
  // A write that set the array is a part without elements, so that its loss can be reported.
  const earlier = shown
    ? (asWinner(shown, pending).tail ?? [{ dot: shown.dot, turn: 0, count: 0, within: [] }])
    : [];
  const from = earlier.findIndex((part) => !isStable(part.dot));
  const turn = Math.max(time, (earlier.at(-1)?.turn ?? 0) + 1);
  const own = added.map(({ count, within }) => ({ dot, turn, count, within }));
  return { ...edit, tail: from < 0 ? own : [...earlier.slice(from), ...own] };
}

type Growth = Pick<TailPart, 'within' | 'count'>;

/** Whether appends alone turn `old` into `now`. It lists them in `added`. */
function hasOnlyGrown(old: Json | undefined, now: Json | undefined, within: Path, added: Growth[]): boolean {
  if (old === now || old === undefined || now === undefined) return old === now;
  if (Array.isArray(old) && Array.isArray(now)) {
    if (now.length > old.length) added.push({ within, count: now.length - old.length });
    return old.every((one, at) => hasOnlyGrown(one, now[at], [...within, String(at)], added));
  }
  if (!isJsonObject(old) || !isJsonObject(now)) return stringifyJson(old) === stringifyJson(now);
  const names = Object.keys(old);
  return (
    isSamePath(names, Object.keys(now)) &&
    names.every((name) => hasOnlyGrown(old[name], now[name], [...within, name], added))
  );
}

/** The writes whose changes are lost when `winner` beats `loser`. */
export function beatenWrites(loser: PlacedEdit, winner: PlacedEdit): Dot[] {
  const isJoined = winner.tail !== undefined && isAtOrAbove(loser.path, winner.path);
  const dots = loser.tail?.flatMap(({ dot, count }) => (isJoined && count > 0 ? [] : dot)) ?? [loser.dot];
  const isNested = isJoined && loser.tail?.some(({ within }) => within.length > 0);
  const homeless = isNested ? joinAppends(winner, [loser]).lost : [];
  return [...dots, ...homeless].filter((dot) => !winner.context.covers(dot));
}
