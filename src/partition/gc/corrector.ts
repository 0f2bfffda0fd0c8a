/**
 * Corrects the races that no merge of one item can decide, once their writes are *stable*: applied in every
 * region, with nothing concurrent still to come.
 *
 * - An older item that has lost a unique value is hidden. It gets its previous value back.
 * - Upserts by a unique key have each inserted an item. The visible one *absorbs* the hidden *duplicates*.
 * - Two regions have executed one retried statement, and that *repeat* is still open.
 *
 * Only the first region does this, so that two corrections of one item do not compete. After a refusal, the
 * next round tries again.
 */
import type { Dot, Origin, VersionVector } from '../../causality/index.ts';
import {
  absorb,
  acquiredBy,
  dotsOf,
  EMPTY_ITEM,
  etagOf,
  isOlderItem,
  type Repeat,
  revise,
} from '../../merge/index.ts';
import { candidateOf, type HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { FlushablePartition } from '../partition-interfaces.ts';
import { isPresumed } from '../state/open-repeats.ts';
import { duplicatesOf, hiddenDuplicatesOf } from '../unique/duplicates.ts';
import { hiddenVersion, reversalOf, rivalsOf } from '../unique/lost-values.ts';
import { logRevision } from '../write/revision-writes.ts';

/** No region has this origin, so `isOurs` gives it to the first region. */
export const NO_ORIGIN: Origin = 0;
const CORRECTIONS_AT_ONCE = 64;
/** The first region may have forgotten an attempt. The others give its repeat up after this many rounds. */
const OPEN_ROUNDS_MAX = 3600;
/** How many rounds a stable write's witnesses may take before its presumed repeat is counted. */
const WITNESS_ROUNDS = 10;

/** A version of a hidden item, and writes that hide it in every region that has them. */
interface Suppression {
  /** Names the version, or for an older item the write that gave it its values. */
  readonly claim: string;
  readonly by: readonly Dot[];
}

interface Round {
  readonly stable: VersionVector;
  /** Whether this region acts for the items that an origin wrote last. */
  readonly isOurs: (origin: Origin) => boolean;
  /** Yields to the event loop, and waits for room in the flush backlog. */
  readonly pause: () => Promise<void>;
}

export class Corrector {
  readonly #partition: FlushablePartition;
  /** The newest write of a busy winner is never stable, but the one that an earlier round saw will be. */
  readonly #suppressions = new Map<ItemKey, Suppression>();
  readonly #openRounds = new WeakMap<Repeat, number>();

  constructor(partition: FlushablePartition) {
    this.#partition = partition;
  }

  async run(round: Round): Promise<void> {
    const partition = this.#partition;
    const hidden = new Set(partition.items.unsettled.suppressed());
    for (const key of this.#suppressions.keys()) if (!hidden.has(key)) this.#suppressions.delete(key);
    const repeats = this.#repeatsByItem(round);
    const keys = [...new Set([...hidden, ...repeats.keys()])];
    for (let from = 0; from < keys.length; from += CORRECTIONS_AT_ONCE) {
      if (from > 0) await round.pause();
      if (partition.isEnded) return;
      const some = keys.slice(from, from + CORRECTIONS_AT_ONCE);
      await Promise.all(some.map((key) => this.#correct(key, repeats, round)));
    }
  }

  #repeatsByItem({ stable, isOurs }: Round): Map<ItemKey, Repeat[]> {
    const open = this.#partition.retries.repeats;
    const byItem = new Map<ItemKey, Repeat[]>();
    for (const repeat of open.all()) {
      const key = repeat.first.itemKey;
      const rounds = (this.#openRounds.get(repeat) ?? 0) + 1;
      if (isStableRepeat(repeat, stable) && (isPresumed(repeat) || !isOurs(NO_ORIGIN)))
        this.#openRounds.set(repeat, rounds);
      const isMoot = !this.#partition.holds(key) || this.#partition.retries.isFenced(repeat);
      if (isMoot || rounds > OPEN_ROUNDS_MAX) open.delete(repeat);
      else if (!isPresumed(repeat) || rounds > WITNESS_ROUNDS)
        byItem.set(key, [...(byItem.get(key) ?? []), repeat]);
    }
    return byItem;
  }

  #correct(key: ItemKey, repeats: ReadonlyMap<ItemKey, Repeat[]>, round: Round): Promise<void> | undefined {
    const partition = this.#partition;
    const item = partition.lookup(key);
    const winner = item && this.#absorberOf(item);
    const isJoined = winner !== undefined && item?.state.history !== undefined;
    if (isJoined || repeats.has(key))
      return round.isOurs(NO_ORIGIN) ? this.#revise(isJoined ? winner.key : key, repeats, round) : undefined;
    if (item === undefined || !this.#isHidden(item)) return undefined;
    return winner === undefined ? this.#giveBack(item, round) : this.#absorbByPatch(winner, item, round);
  }

  #revise(
    key: ItemKey,
    repeats: ReadonlyMap<ItemKey, Repeat[]>,
    { stable }: Round,
  ): Promise<void> | undefined {
    const partition = this.#partition;
    const item = partition.lookup(key);
    const isShown = partition.shown(item) !== undefined;
    const duplicates = item && isShown ? hiddenDuplicatesOf(item, partition.items) : [];
    const absorbed = duplicates.filter((one) => this.#isHidden(one) && one.state.history !== undefined);
    const closes = [key, ...absorbed.map((one) => one.key)]
      .flatMap((one) => repeats.get(one) ?? [])
      .filter((repeat) => partition.retries.repeats.has(repeat));
    const unstable = absorbed.filter((one) => !this.#isHiddenEverywhere(one, stable));
    if (unstable.length > 0 || !closes.every((repeat) => isStableRepeat(repeat, stable))) return undefined;
    if (absorbed.length + closes.length === 0) return undefined;
    // A write would renew an item that has expired.
    const state = item && (isShown || this.#isHidden(item)) ? item.state : EMPTY_ITEM;
    const revision = revise({ key, state }, absorbed, closes, partition.replay.interpreters);
    return logRevision(partition, key, { ...revision, absorbed, closes });
  }

  #giveBack(item: HeldItem, { stable, isOurs }: Round): Promise<void> | undefined {
    const partition = this.#partition;
    if (!isOurs(NO_ORIGIN) || !isOlderItem(candidateOf(item)) || !this.#isHiddenEverywhere(item, stable))
      return undefined;
    const correction = reversalOf(item, partition.items)?.correction;
    if (correction === undefined) return undefined;
    // Under replay, concurrent updates apply on top of a full write. Otherwise only a patch merges with them.
    const isWhole = partition.replay.isOn() || item.state.history !== undefined;
    return logRevision(partition, item.key, {
      write: isWhole ? { ...correction, edits: undefined } : correction,
    });
  }

  /** For a duplicate that merges by path. Its last writer absorbs it. */
  #absorbByPatch(winner: HeldItem, loser: HeldItem, { stable, isOurs }: Round): Promise<void> | undefined {
    const [{ visible }, version] = [winner, candidateOf(loser)];
    if (!visible || !version || !isOurs(version.dot.origin) || !this.#isHiddenEverywhere(loser, stable))
      return undefined;
    const write = absorb(visible, loser.state);
    return logRevision(this.#partition, winner.key, { write, absorbed: [loser] });
  }

  #absorberOf(item: HeldItem): HeldItem | undefined {
    const partition = this.#partition;
    if (!this.#isHidden(item)) return undefined;
    return duplicatesOf(item, partition.items.unique)
      .map((other) => partition.lookup(other))
      .find((other) => partition.shown(other) !== undefined);
  }

  /** Whether a unique key hides the item, and nothing else does. */
  #isHidden(item: HeldItem): boolean {
    return hiddenVersion(item, this.#partition) !== undefined;
  }

  /** If so, only an upsert of an older item can still write to it, and that merges with a correction. */
  #isHiddenEverywhere(item: HeldItem, stable: VersionVector): boolean {
    const version = candidateOf(item);
    if (version === undefined) return false;
    const { origin, n } = acquiredBy(version);
    const claim = isOlderItem(version) ? `${origin}.${n}` : etagOf(version);
    const known = this.#suppressions.get(item.key);
    const winners = () =>
      rivalsOf(item.key, version.body, this.#partition.items).flatMap(({ visible }) => visible?.dot ?? []);
    const by = known?.claim === claim ? known.by : [...winners(), ...item.state.siblings.flatMap(dotsOf)];
    this.#suppressions.set(item.key, { claim, by });
    return by.every((dot) => stable.covers(dot));
  }
}

function isStableRepeat({ first, retry }: Repeat, stable: VersionVector): boolean {
  return stable.covers(first.dot) && stable.covers(retry.dot);
}
