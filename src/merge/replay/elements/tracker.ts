/**
 * Follows array elements through one replay, so that each index reaches the element that its writer saw.
 *
 * That needs the earlier steps which the writer had not seen. Before garbage collection folds those, it
 * stores the indexes that replay has found for the step, its *pins*, which later replays use as they are.
 */
import { assert } from '../../../base/index.ts';
import type { Address, Anchor, ElementTracker, Instruction, ValueTree } from '../../../resource/index.ts';
import { firstDotOf, hasAddresses, mayMoveElements, type Step } from '../history.ts';
import type { Part } from '../parts.ts';
import { Exchanges } from './exchanges.ts';
import { type BaseKnowledge, ElementSearch, type Sight } from './search.ts';
import {
  listOf,
  memberOf,
  type Replacements,
  ShadowEdit,
  type ShadowNode,
  type Slot,
  type SlotList,
} from './shadow.ts';
import { type ReplayEvent, type SeenCount, Timeline } from './timeline.ts';

type Path = readonly string[];

/** In place of an index: an operator has removed the element, or replay cannot tell what became of it. */
const REMOVED = -1;
const NOT_FOUND = -2;

interface Found {
  readonly index: number;
  /** Only its key or value found the element, so nothing is known of the arrays in it. */
  readonly isRecognized?: boolean;
}

/** Undefined if every index of these parts is right as it stands, as on an uncontended item. */
export function trackerFor(
  parts: readonly Part[],
  incarnation = parts[0]?.step.incarnation,
): Tracker | undefined {
  const fields = new Set<string | undefined>();
  for (const { instructions } of parts)
    for (const { addresses } of instructions) for (const { path } of addresses ?? []) fields.add(path[0]);
  if (fields.size === 0) return undefined;
  const isSerial = parts.every(({ step, base }, at) => {
    const previous = parts[at - 1]?.step;
    const follows = step.incarnation === incarnation && (!previous || step.context.covers(previous.dot));
    return follows && base === 'seen' && step.pins === undefined;
  });
  return isSerial ? undefined : new Tracker(fields);
}

export class Tracker implements ElementTracker {
  /** For each step with addresses, the indexes that `locate` has found, in their order. */
  readonly pins = new Map<Step, number[]>();
  /** The top-level fields that addresses lead into. Changes of the others need no record. */
  readonly #fields: ReadonlySet<string | undefined>;
  readonly #root: ShadowNode = {};
  readonly #parts = new Timeline<ReplayEvent>();
  /** See `Sight.droppedAt`; by top-level field. */
  readonly #droppedAt = new Map<string | undefined, number>();
  /** The slots that the anchors of runs have found, for their later parts. */
  readonly #slotsOfRuns = new Map<Step, Map<Anchor, { readonly slot: Slot; readonly at: number }>>();
  readonly #replacements: Replacements = new Map();
  /** The hashes of the elements that the current part's addresses end at, by their present paths. */
  readonly #seenHashes = new Map<string, number>();
  #undo: (() => void)[] = [];
  #clock = 0;
  /** `sight` is undefined if the part's writer had seen all that is before it. */
  #current: { part: Part; sight: Omit<Sight, 'droppedAt'> | undefined; onLoss: () => void } | undefined;

  constructor(fields: ReadonlySet<string | undefined>) {
    this.#fields = fields;
  }

  /** Call it for every part, before its instructions run. */
  begin(part: Part, base: BaseKnowledge, onLoss: () => void): void {
    this.#endPart();
    const { step } = part;
    const own = firstDotOf(step);
    const seenCount: SeenCount = (origin) => (origin === own.origin ? own.n : step.context.get(origin));
    const unseenAt = this.#parts.firstUnseen(seenCount)?.event.at;
    const since = part.base === 'seen' ? (unseenAt ?? this.#clock + 1) : 1;
    const sight = unseenAt === undefined && base === 'seen' ? undefined : { seenCount, since, base };
    this.#current = { part, sight, onLoss };
    this.#parts.add(this.#nextEvent());
    this.#noteDropped(part.dropped);
    if (hasAddresses(step) && !this.pins.has(step)) this.pins.set(step, []);
  }

  #endPart(): void {
    for (const [list, replacements] of this.#replacements) {
      list.exchanges ??= new Exchanges();
      if (replacements.length > 0) list.exchanges.add(replacements);
    }
    this.#replacements.clear();
    this.#seenHashes.clear();
  }

  /** Call it after each run of instructions. If they have failed, it takes their events back. */
  end(instructions: readonly Instruction[], hasSucceeded: boolean): void {
    if (!hasSucceeded) {
      for (const restore of this.#undo.reverse()) restore();
      this.#noteDropped(instructions);
    }
    this.#undo = [];
  }

  #noteDropped(instructions: readonly Instruction[]): void {
    for (const { paths } of instructions.filter(mayMoveElements))
      for (const [field] of paths) this.#droppedAt.set(field, ++this.#clock);
  }

  assign(tree: ValueTree, path: Path, value: unknown, isGiven = false): void {
    const given = isGiven ? { seenHash: this.#seenHashes.get(JSON.stringify(path)) } : undefined;
    this.#edit(tree, path)?.assign(this.#root, path, value, given);
  }

  append(tree: ValueTree, path: Path, count: number): void {
    this.#edit(tree, path)?.append(this.#root, path, count);
  }

  rearrange(tree: ValueTree, path: Path, arrange: Parameters<ElementTracker['rearrange']>[2]): void {
    this.#edit(tree, path)?.rearrange(this.#root, path, arrange);
  }

  #edit(tree: ValueTree, [field]: Path): ShadowEdit | undefined {
    return this.#fields.has(field)
      ? new ShadowEdit(tree, this.#nextEvent(), this.#undo, this.#replacements)
      : undefined;
  }

  #nextEvent(): ReplayEvent {
    assert(this.#current !== undefined, 'a part has begun');
    const { step } = this.#current.part;
    return { origin: step.dot.origin, first: firstDotOf(step).n, last: step.dot.n, at: ++this.#clock };
  }

  locate(tree: ValueTree, address: Address, isRemoval: boolean): Path | undefined {
    assert(this.#current !== undefined, 'a part has begun');
    const { part, sight: own, onLoss } = this.#current;
    const pins = this.pins.get(part.step) as number[];
    const path = [...address.path];
    let sight = own && { ...own, droppedAt: this.#droppedAt.get(path[0]) ?? 0 };
    let [node, value, depth] = [this.#root, tree.root, 0];
    for (const anchor of address.anchors) {
      for (const name of path.slice(depth, anchor.depth)) {
        node = Array.isArray(value) ? (listOf(node, value).live[Number(name)] ?? {}) : memberOf(node, name);
        value = tree.child(value, name);
      }
      ({ depth } = anchor);
      const pin = part.step.pins?.[pins.length];
      let found: Found = { index: pin ?? (anchor.isGap ? 0 : NOT_FOUND) };
      if (pin === undefined && Array.isArray(value)) {
        const list = listOf(node, value);
        const search = sight && new ElementSearch(tree, value, list, anchor, sight);
        found = this.#find(part.step, anchor, Number(path[depth]), list, search);
      }
      pins.push(found.index);
      if (found.index < 0) {
        if (found.index === NOT_FOUND || !isRemoval) onLoss();
        return undefined;
      }
      if (found.isRecognized) sight &&= { ...sight, base: 'moved' };
      path[depth] = String(found.index);
      if (depth === path.length - 1 && !anchor.isGap) this.#seenHashes.set(JSON.stringify(path), anchor.hash);
    }
    return path;
  }

  #find(step: Step, anchor: Anchor, given: number, list: SlotList, search: ElementSearch | undefined): Found {
    const { live, all } = list;
    const index = given - Number(anchor.isGap);
    // The writer made a new element, which must not replace one that a concurrent write has added.
    if (index >= anchor.length)
      return { index: search?.isUnshifted === false ? live.length + index - anchor.length : index };
    const known = this.#slotsOfRuns.get(step);
    const { slot: start, at } = known?.get(anchor) ?? {
      slot: search ? search.trace(index) : live[index],
      at: 0,
    };
    const traced = start && search ? search.follow(start, at) : start;
    // Only a key can find an element that was pushed out. An equal value is another element.
    const isGone = start !== undefined && traced === undefined && anchor.keyNames.length === 0;
    const slot = isGone || (traced && !traced.removed) ? traced : search?.recognize(traced?.removed);
    if (slot !== undefined) {
      if (step.run !== undefined)
        this.#slotsOfRuns.set(step, (known ?? new Map()).set(anchor, { slot, at: this.#clock }));
      return { index: live.indexOf(slot) + Number(anchor.isGap), isRecognized: slot !== start };
    }
    if (!anchor.isGap) return { index: traced?.removed?.isAssigned === false ? REMOVED : NOT_FOUND };
    // An insertion is never lost. It goes where its predecessor was.
    const place = traced ?? start;
    const before = place && all.slice(0, all.indexOf(place) + 1).filter(({ removed }) => !removed);
    return { index: before?.length ?? Math.min(given, live.length) };
  }
}
