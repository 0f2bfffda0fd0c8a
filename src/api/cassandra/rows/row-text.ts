/**
 * Writes the JSON text of a row with long collections, and reuses the text of its previous version.
 *
 * A collection is two long lists in the item: its values, and its cells in `_cql`. Each is written in
 * *blocks* of some dozens of members. A block with unchanged members keeps its bytes, wherever it has moved.
 */
import { isHeavy, type Json, type JsonObject, type Steps, stringifySteps } from '../../../base/index.ts';
import { metadataOf } from '../../../resource/index.ts';

/** A shorter list is written as a whole. */
const LIST_LENGTH_MIN = 128;
/** A block below the minimum is written again, so that it joins its changed neighbours. */
const BLOCK_LENGTH = { min: 16, max: 64 };
/** Comparing this many blocks is one step. */
const BLOCKS_PER_STEP = 32;

interface Block {
  readonly members: readonly Json[];
  /** The members, without brackets. */
  readonly text: Buffer;
}

/** By a name of the list. */
export type Blocks = ReadonlyMap<string, readonly Block[]>;

export function hasLongCollection(item: JsonObject): boolean {
  return metadataOf(item).groups?.some(([, , , cells]) => cells.length >= LIST_LENGTH_MIN) === true;
}

/** `text` is that of `JSON.stringify`. `earlier` are the blocks of any version of the row. */
export function* rowTextSteps(item: JsonObject, earlier?: Blocks): Steps<{ text: Buffer; blocks: Blocks }> {
  const pieces: Buffer[] = [];
  const blocks = new Map<string, Block[]>();
  const add = (text: string) => pieces.push(Buffer.from(text));
  function* addValue(name: string, value: Json): Steps<void> {
    if (!Array.isArray(value) || value.length < LIST_LENGTH_MIN) {
      pieces.push(yield* textSteps(value));
      return;
    }
    const own = yield* blockSteps(value, earlier?.get(name));
    blocks.set(name, own);
    for (const [at, { text }] of own.entries()) pieces.push(at === 0 ? OPENING : COMMA, text);
    add(']');
  }
  function* addGroups(groups: Json[][]): Steps<void> {
    for (const [at, group] of groups.entries()) {
      add(`${at === 0 ? '[' : ','}${JSON.stringify(group.slice(0, -1)).slice(0, -1)},`);
      yield* addValue(`_cql.${group[0]}`, group.at(-1) as Json);
      add(']');
    }
    add(']');
  }
  function* addObject(object: JsonObject): Steps<void> {
    for (const [at, [name, value]] of Object.entries(object).entries()) {
      add(`${at === 0 ? '{' : ','}${JSON.stringify(name)}:`);
      if (value === item._cql) yield* addObject(value as JsonObject);
      else if (value === metadataOf(item).groups) yield* addGroups(value as Json[][]);
      else yield* addValue(object === item ? name : `_${name}`, value);
    }
    add('}');
  }
  yield* addObject(item);
  return { text: Buffer.concat(pieces), blocks };
}

const OPENING = Buffer.from('[');
const COMMA = Buffer.from(',');

export function* textSteps(value: Json): Steps<Buffer> {
  return isHeavy(value) ? yield* stringifySteps(value as JsonObject) : Buffer.from(JSON.stringify(value));
}

function* blockSteps(list: readonly Json[], earlier: readonly Block[] = []): Steps<Block[]> {
  const reusable = earlier.filter(({ members }) => members.length >= BLOCK_LENGTH.min);
  const byHead = new Map(reusable.map((block) => [headOf(block.members[0]), block]));
  const blocks: Block[] = [];
  let written = 0;
  /** Writes the members up to `end` in blocks of equal length. */
  function* writeUpTo(end: number): Steps<void> {
    while (written < end) {
      const length = Math.ceil((end - written) / Math.ceil((end - written) / BLOCK_LENGTH.max));
      const members = list.slice(written, written + length);
      blocks.push({ members, text: (yield* textSteps(members)).subarray(1, -1) });
      written += length;
      if (written < end) yield;
    }
  }
  for (let at = 0; at < list.length && byHead.size > 0;) {
    const block = byHead.get(headOf(list[at]));
    if (block?.members.every((member, offset) => isSame(member, list[at + offset]))) {
      yield* writeUpTo(at);
      at += block.members.length;
      written = at;
      if (blocks.push(block) % BLOCKS_PER_STEP === 0) yield;
    } else if (++at % (BLOCKS_PER_STEP * BLOCK_LENGTH.max) === 0) yield;
  }
  yield* writeUpTo(list.length);
  return blocks;
}

/** Values are shared between versions of a row, but each version has its own lists for the cells. */
const headOf = (member: Json | undefined) => (Array.isArray(member) ? member[0] : member);

function isSame(a: Json, b: Json | undefined): boolean {
  if (a === b) return true;
  if (!Array.isArray(a) || !Array.isArray(b) || a.length !== b.length) return false;
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}
