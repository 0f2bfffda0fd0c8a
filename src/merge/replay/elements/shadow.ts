/**
 * The identities of array elements during one replay. The *shadow* is a tree with the shape of the item, in
 * which each element is an *element slot* that knows which events inserted, changed and removed it. A removed
 * slot stays in its place, because a concurrent writer still counted it. Nodes are made at their first use.
 */
import { hashOfKey, idNamesOf, isArrayIndex, type ValueTree } from '../../../resource/index.ts';
import type { ElementKey, Exchanges, Replacement } from './exchanges.ts';
import { type ReplayEvent, Timeline } from './timeline.ts';

/** Bounds the cost of an event in an array that is a queue. Beyond it, elements are found by value. */
const REMOVED_MAX = 1024;
/** An index further beyond the end of its array makes the shadow forget that array. */
const PADDING_MAX = 4096;

export interface ShadowNode {
  members?: Map<string, ShadowNode>;
  list?: SlotList;
}

export interface Slot extends ShadowNode {
  /** Undefined for an element of the base. */
  readonly inserted: ReplayEvent | undefined;
  /** `order` counts the list's removals. `isAssigned`: an assignment left no element that is surely this. */
  removed: (ReplayEvent & { readonly order: number; readonly isAssigned: boolean }) | undefined;
  /** Each change and the removal, with the element's hash before it. */
  changes?: Timeline<ReplayEvent & { readonly hash: number }>;
}

/** One array. Each `…At` is the number of the last such event, or 0. */
export interface SlotList {
  live: Slot[];
  /** With the removed slots. */
  all: Slot[];
  removals: number;
  /** An operator may have inserted or removed elements, if only in its own region. */
  shiftedAt: number;
  reorderedAt: number;
  /** An index beyond the end added elements. */
  extendedAt: number;
  assigned: ReplayEvent | undefined;
  exchanges?: Exchanges<Slot>;
}

/** The replacements of the current write, by array. */
export type Replacements = Map<SlotList, Replacement<Slot>[]>;

const newSlot = (inserted?: ReplayEvent): Slot => ({ inserted, removed: undefined });
const elementsOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);

export function memberOf(node: ShadowNode, name: string): ShadowNode {
  node.members ??= new Map();
  const member = node.members.get(name) ?? {};
  node.members.set(name, member);
  return member;
}

/** The slots of `array`. They begin anew if the array has changed unannounced, as at a checkpoint. */
export function listOf(node: ShadowNode, array: readonly unknown[]): SlotList {
  if (node.list?.live.length !== array.length) {
    const live = array.map(() => newSlot());
    const events = { shiftedAt: 0, reorderedAt: 0, extendedAt: 0, assigned: undefined };
    node.list = { live, all: [...live], removals: 0, ...events };
  }
  return node.list;
}

/** Applies one event to a shadow. `tree` is the item before the event. */
export class ShadowEdit {
  readonly #tree: ValueTree;
  readonly #event: ReplayEvent;
  /** Gets functions that take the edit back, when they are called from last to first. */
  readonly #undo: (() => void)[];
  readonly #replacements: Replacements;

  constructor(tree: ValueTree, event: ReplayEvent, undo: (() => void)[], replacements: Replacements) {
    this.#replacements = replacements;
    this.#tree = tree;
    this.#event = event;
    this.#undo = undo;
  }

  /** `given` is set if the writer supplied the value, with the hash of the one that it saw there. */
  assign(
    root: ShadowNode,
    path: readonly string[],
    value: unknown,
    given?: { seenHash: number | undefined },
  ): void {
    const [parent, container] = this.#enter(root, this.#tree.root, path.slice(0, -1));
    const [node, old] = this.#enter(parent, container, path.slice(-1));
    this.#reassign(node, old, value);
    if (given && Array.isArray(container) && old !== undefined) {
      const [from, to] = [this.#keyOf(old, given.seenHash), this.#keyOf(value)];
      this.#noteReplacement(listOf(parent, container), { slot: node as Slot, from, to });
    }
  }

  append(root: ShadowNode, path: readonly string[], count: number): void {
    const [node, value] = this.#enter(root, this.#tree.root, path);
    const list = listOf(node, elementsOf(value));
    this.#grow(list, count);
    this.#set(list, { shiftedAt: this.#event.at });
  }

  rearrange(
    root: ShadowNode,
    path: readonly string[],
    arrange: (live: Slot[]) => (Slot | undefined)[],
  ): void {
    const [node, value] = this.#enter(root, this.#tree.root, path);
    const list = listOf(node, elementsOf(value));
    this.#arrange(list, elementsOf(value), arrange(list.live), false);
  }

  /** The node and the value at a path. Every element on the way counts as changed. */
  #enter(start: ShadowNode, startValue: unknown, path: readonly string[]): [ShadowNode, unknown] {
    let [node, value] = [start, startValue];
    for (const name of path) {
      if (!Array.isArray(value)) node = memberOf(node, name);
      else if (!isArrayIndex(name) || Number(name) > value.length + PADDING_MAX) node = {};
      else node = this.#enterElement(listOf(node, value), value, Number(name));
      value = this.#tree.child(value, name);
    }
    return [node, value];
  }

  #enterElement(list: SlotList, array: readonly unknown[], index: number): Slot {
    if (index < array.length) this.#noteChange(list.live[index] as Slot, array[index]);
    else {
      this.#grow(list, index + 1 - array.length);
      this.#set(list, { extendedAt: this.#event.at });
    }
    return list.live[index] as Slot;
  }

  #grow({ live, all }: SlotList, count: number): void {
    for (let left = count; left > 0; left--) {
      const slot = newSlot(this.#event);
      live.push(slot);
      all.push(slot);
    }
    this.#undo.push(() => {
      live.length -= count;
      all.length -= count;
    });
  }

  #noteChange(slot: Slot, old: unknown): void {
    slot.changes ??= new Timeline();
    this.#undo.push(slot.changes.add({ hash: this.#tree.hash(old), ...this.#event }));
  }

  #noteReplacement(list: SlotList, replacement: Omit<Replacement<Slot>, 'event'>): void {
    const own = this.#replacements.get(list) ?? [];
    this.#replacements.set(list, own);
    own.push({ event: this.#event, ...replacement });
    this.#undo.push(() => own.pop());
  }

  #arrange(list: SlotList, old: readonly unknown[], order: (Slot | undefined)[], isAssigned: boolean): void {
    const kept = order.filter((slot) => slot !== undefined);
    const stays = new Set(kept);
    let { removals } = list;
    for (const [index, slot] of list.live.entries()) {
      if (stays.has(slot)) continue;
      this.#noteChange(slot, old[index]);
      if (!isAssigned) this.#noteReplacement(list, { slot, from: this.#keyOf(old[index]), to: undefined });
      this.#set(slot, { removed: { order: ++removals, isAssigned, ...this.#event } });
    }
    const live = order.map((slot) => slot ?? newSlot(this.#event));
    const all: Slot[] = [];
    let [next, placed, isReordered] = [0, 0, false];
    for (const slot of list.all) {
      // A new element follows its predecessor at once, but those at the end follow the removed ones too.
      while (placed < kept.length && order[next] === undefined) all.push(live[next++] as Slot);
      if (slot.removed === undefined) {
        isReordered ||= slot !== kept[placed];
        placed++;
        all.push(live[next++] as Slot);
      } else if (slot.removed.order > removals - REMOVED_MAX) all.push(slot);
    }
    const { at } = this.#event;
    const reorderedAt = isReordered ? at : list.reorderedAt;
    this.#set(list, { live, all: all.concat(live.slice(next)), removals, shiftedAt: at, reorderedAt });
  }

  /** In each array of an assigned value, the elements that can be recognized keep their slots. */
  #reassign(node: ShadowNode, old: unknown, value: unknown): void {
    const tree = this.#tree;
    for (const name of new Set([...tree.names(old), ...tree.names(value)]))
      this.#reassign(memberOf(node, name), tree.child(old, name), tree.child(value, name));
    if (!Array.isArray(old) && !Array.isArray(value)) return;
    const [before, after] = [elementsOf(old), elementsOf(value)];
    const list = listOf(node, before);
    const order = this.#sourcesOf(before, after).map((source, index) => {
      const slot = list.live[source];
      if (slot === undefined) return undefined;
      if (tree.hash(before[source]) !== tree.hash(after[index])) this.#noteChange(slot, before[source]);
      this.#reassign(slot, before[source], after[index]);
      return slot;
    });
    this.#arrange(list, before, order, true);
    this.#set(list, { assigned: this.#event });
  }

  /** For each new element, the index of the old one with the same unique id or value; or -1. */
  #sourcesOf(before: readonly unknown[], after: readonly unknown[]): number[] {
    const keyOf = (element: unknown): number => this.#keyOf(element).hash;
    const [oldKeys, newKeys] = [before.map(keyOf), after.map(keyOf)];
    if (oldKeys.length === newKeys.length && oldKeys.every((key, index) => key === newKeys[index]))
      return [...newKeys.keys()];
    const [oldPlaces, newPlaces] = [placesOf(oldKeys), placesOf(newKeys)];
    return newKeys.map((key) => (newPlaces.get(key) === -1 ? -1 : (oldPlaces.get(key) ?? -1)));
  }

  #keyOf(element: unknown, hash?: number): ElementKey {
    const tree = this.#tree;
    const names = idNamesOf(tree, element);
    if (names.length > 0) return { kind: 'id', hash: hashOfKey(tree, element, names) };
    const isComposite = elementsOf(element).length > 0 || [...tree.names(element)].length > 0;
    return { kind: isComposite ? 'composite' : 'scalar', hash: hash ?? tree.hash(element) };
  }

  #set<T extends object>(target: T, fields: Partial<T>): void {
    const old = Object.keys(fields).map((name) => [name, target[name as keyof T]]);
    this.#undo.push(() => Object.assign(target, Object.fromEntries(old)));
    Object.assign(target, fields);
  }
}

/** The index of each key, or -1 if it repeats. */
function placesOf(keys: readonly number[]): Map<number, number> {
  const places = new Map<number, number>();
  for (const [index, key] of keys.entries()) places.set(key, places.has(key) ? -1 : index);
  return places;
}
