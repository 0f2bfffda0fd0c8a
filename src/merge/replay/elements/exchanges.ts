/**
 * Assignments by index can move elements, as in a swap. The slots of shadow.ts stay in their places then, and
 * an *exchange* tells a concurrent writer which slot has its element now.
 *
 * A value that leaves one slot and enters another has moved, if it is an object or an array. Equal scalars
 * often meet by chance, so they have moved only if the write did nothing but permute them.
 */
import type { ReplayEvent } from './timeline.ts';

/** Tells elements apart: by the hash of an id, or else of the whole value. */
export interface ElementKey {
  readonly kind: 'id' | 'composite' | 'scalar';
  readonly hash: number;
}

/** A write has assigned the whole element in a slot or, without `to`, removed it. */
export interface Replacement<Slot> {
  readonly event: ReplayEvent;
  readonly slot: Slot;
  /** The element as the writer saw it. */
  readonly from: ElementKey;
  readonly to: ElementKey | undefined;
}

export interface Exchange<Slot> {
  /** Its first event, and the number of its last. */
  readonly event: ReplayEvent;
  readonly endedAt: number;
  /** The new slot of each slot's element; undefined if another element has pushed it out. */
  readonly targets: ReadonlyMap<Slot, Slot | undefined>;
}

/** The exchanges of one array, in their order. */
export class Exchanges<Slot> {
  readonly all: Exchange<Slot>[] = [];
  /** By origin: the replacement of its last write, if that made only one. */
  readonly #lone = new Map<ReplayEvent['origin'], Replacement<Slot> | undefined>();

  /** Takes all replacements of one write, of which there is at least one. */
  add(replacements: readonly Replacement<Slot>[]): void {
    const { origin, at: endedAt } = (replacements.at(-1) as Replacement<Slot>).event;
    let own = netOf(replacements);
    const lone = own.length === 1 && own[0]?.from.kind === 'composite' ? own[0] : undefined;
    const previous = this.#lone.get(origin);
    this.#lone.set(origin, lone);
    // A swap may take two writes.
    if (lone && previous && previous.slot !== lone.slot && isPermutation([previous, lone]))
      own = [previous, lone];
    const targets = targetsOf(own);
    if (own[0] && targets.size > 0) this.all.push({ event: own[0].event, endedAt, targets });
  }
}

/** One replacement for each slot that ends with another key. */
function netOf<Slot>(replacements: readonly Replacement<Slot>[]): Replacement<Slot>[] {
  const bySlot = new Map<Slot, Replacement<Slot>>();
  for (const one of replacements) bySlot.set(one.slot, { ...(bySlot.get(one.slot) ?? one), to: one.to });
  return [...bySlot.values()].filter(({ from, to }) => from.hash !== to?.hash);
}

function isPermutation(replacements: readonly Replacement<unknown>[]): boolean {
  const hashes = (side: 'from' | 'to') => String(replacements.map((one) => one[side]?.hash).sort());
  return hashes('from') === hashes('to');
}

function targetsOf<Slot>(replacements: readonly Replacement<Slot>[]): Map<Slot, Slot | undefined> {
  const movesScalars = isPermutation(replacements);
  const entered = new Map<number, Slot[]>();
  const targets = new Map<Slot, Slot | undefined>();
  for (const { slot, from, to } of replacements.toReversed()) {
    if (to === undefined || (to.kind === 'scalar' && !movesScalars)) continue;
    const slots = entered.get(to.hash) ?? [];
    entered.set(to.hash, slots);
    slots.push(slot);
    if (from.kind === 'id' && to.kind === 'id') targets.set(slot, undefined);
  }
  for (const { slot, from } of replacements) {
    const target = entered.get(from.hash)?.pop();
    if (target === undefined) continue;
    targets.set(slot, target);
    if (!targets.has(target)) targets.set(target, undefined);
  }
  return targets;
}
