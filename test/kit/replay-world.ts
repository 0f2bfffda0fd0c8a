import { ByteReader, ByteWriter, cloneJson, parseExact, stringifyJson } from '../../src/base/index.ts';
import { unixMs, VersionVector } from '../../src/causality/index.ts';
import {
  collect,
  decodeItemState,
  derive,
  EMPTY_ITEM,
  encodeItemState,
  mayKeepVersion,
  recordOperation,
  reportDiscards,
  visiblePut,
} from '../../src/merge/index.ts';
import { decodeEntry, draftedChanges, encodeEntry } from '../../src/partition/index.ts';
import { formatEtag, parsePatch, recordPatch, withSystemProperties } from '../../src/resource/index.ts';
import { withoutSystem } from './item-reference.ts';

/** Regions that hold one item, with the product's merge and log encoding but no partition around it. */
export class ReplayWorld {
  readonly regions: ReplayRegion[];
  readonly interpreters;
  time = 1_000_000;

  constructor(count: number, interpreters = {}) {
    this.interpreters = interpreters;
    this.regions = Array.from({ length: count }, (_, at) => new ReplayRegion(this, at + 1));
  }

  /** Delivers everything, and with `collects` lets every region collect. */
  heal({ collects = true } = {}) {
    for (const to of this.regions) for (const from of this.regions) to.pull(from);
    if (collects) for (const region of this.regions) region.collect();
  }
}

export class ReplayRegion {
  readonly world: ReplayWorld;
  readonly origin: number;
  state = EMPTY_ITEM;
  vector = new VersionVector();
  stable = new VersionVector();
  /** The operations of each entry. */
  log = [];
  discards = [];
  skew = 0;
  /** Whether it merges by path, as at cluster version 1 or with the resolution path `/rank`. */
  isOld = false;

  constructor(world: ReplayWorld, origin: number) {
    this.world = world;
    this.origin = origin;
  }

  get visible() {
    return visiblePut(this.state);
  }

  get item() {
    return this.visible && withoutSystem(this.visible);
  }

  get text() {
    return this.visible && Buffer.from(this.visible.body).toString();
  }

  put(item, { isNew = false } = {}) {
    this.write(stringifyJson(item), { isNew });
  }

  /** Returns false if the patch does not fit. With `initial`, it is an upsert. */
  patch(operations, initial?, { isNew = false, guard = undefined } = {}) {
    const before = this.visible === undefined || isNew ? initial : parseExact(this.text);
    if (before === undefined) return false;
    const parsed = parsePatch(operations, []).operations;
    const result = tryPatch(before, parsed);
    if (result === undefined) return false;
    for (const name of ['_rid', '_self', '_etag', '_attachments', '_ts']) delete result.item[name];
    const edits = before === initial ? undefined : result.edits;
    this.write(stringifyJson(result.item), {
      edits,
      update: { program: result.program },
      guard,
      isNew,
    });
    return true;
  }

  /** With `isNew`, it writes as if the visible item had expired. */
  write(text: string, { edits = undefined, update = undefined, isNew = false, guard = undefined }) {
    const head = this.#head();
    const incarnation = (isNew ? undefined : this.visible?.incarnation) ?? head.dot.n * 16 + this.origin;
    const system = {
      rid: `r${incarnation}`,
      self: `s${incarnation}`,
      etag: formatEtag({ ...head.dot, time: head.time }),
      ts: Math.floor(unixMs(head.time) / 1000),
    };
    const put = {
      incarnation,
      priority: this.isOld ? JSON.parse(text).rank : undefined,
      body: withSystemProperties(Buffer.from(text), system),
    };
    this.#commit(head, { put, edits, update, guard });
  }

  /** Logs a program that leaves the visible item as it is. */
  idle(program) {
    if (!mayKeepVersion(this.state)) return;
    const { incarnation, body } = this.visible;
    this.#commit(this.#head(), { put: { incarnation, body, isIdle: true }, update: { program } });
  }

  end({ isExpiry = false } = {}) {
    if (this.visible !== undefined) this.#commit(this.#head(), { endsOld: true, isExpiry });
  }

  #head() {
    this.world.time += 10;
    const dot = { origin: this.origin, n: this.vector.get(this.origin) + 1 };
    return { dot, context: this.vector.clone(), time: this.world.time + this.skew };
  }

  #commit(head, draft) {
    const replay = {
      interpreters: this.world.interpreters,
      isOn: () => !this.isOld,
      correctsRaces: () => true,
      isOnlyRegion: () => false,
      isStable: (dot) => this.stable.covers(dot),
    };
    const lookup = () => ({ key: 'k', state: this.state, visible: this.visible, lsn: 0 });
    const changes = draftedChanges(head, { key: 'k', ...draft }, { replay, lookup, items: {} });
    this.receive([Buffer.from(encodeEntry({ changes }))]);
  }

  /** Applies encoded log entries. */
  receive(entries: readonly Buffer[]) {
    this.#apply(entries.map((entry) => decodeEntry(entry).changes.map(({ operation }) => operation)));
  }

  /** Applies the next `count` entries of the other region's log that this one lacks, as one batch. */
  pull(from: ReplayRegion, count = Number.POSITIVE_INFINITY) {
    this.#apply(from.log.filter(([{ dot }]) => !this.vector.covers(dot)).slice(0, count));
  }

  #apply(entries) {
    let { state } = this;
    const onDiscard = (cause, { origin, n }) => this.discards.push(`${cause} ${origin}:${n}`);
    for (const operations of entries) {
      for (const operation of operations) {
        const before = state;
        state = recordOperation(state, operation);
        reportDiscards(before, operation, state, onDiscard);
      }
      this.vector.advance(operations[0].dot.origin, operations[0].dot.n);
      this.log.push(operations);
    }
    this.state = derive(state, this.world.interpreters, onDiscard);
  }

  /**
   * Collects what all regions have, and then stores and loads its state. Of a region whose writes it lacks,
   * it knows only what the next such write had seen.
   */
  collect() {
    const { regions, interpreters } = this.world;
    const knownOf = ({ log, origin, vector }) =>
      log.find(([{ dot }]) => dot.origin === origin && !this.vector.covers(dot))?.[0].context ?? vector;
    this.stable = regions.reduce((stable, other) => stable.meet(knownOf(other)), this.vector);
    const state = collect(this.state, (dot) => this.stable.covers(dot), false, interpreters) ?? EMPTY_ITEM;
    const writer = new ByteWriter();
    encodeItemState(writer, state);
    this.state = decodeItemState(new ByteReader(writer.finish()));
  }

  /** The text that this region would show had it never collected, and got its entries in another order. */
  uncollectedText() {
    const [seen, left] = [new VersionVector(), [...this.log]];
    let state = EMPTY_ITEM;
    while (left.length > 0) {
      const [operations] = left.splice(
        left.findLastIndex(([{ context }]) => seen.coversAll(context)),
        1,
      );
      for (const operation of operations) state = recordOperation(state, operation);
      seen.advance(operations[0].dot.origin, operations[0].dot.n);
    }
    const visible = visiblePut(derive(state, this.world.interpreters));
    return visible && Buffer.from(visible.body).toString();
  }
}

function tryPatch(before, operations) {
  const item = cloneJson(before);
  try {
    return { item, ...recordPatch(item, operations) };
  } catch {
    return undefined;
  }
}

/** Every order of the lists' elements that keeps each list's own order. */
export function* interleavings<T>(lists: readonly (readonly T[])[]): Generator<T[]> {
  if (lists.every((list) => list.length === 0)) yield [];
  for (const [at, [first, ...rest]] of lists.entries())
    if (first !== undefined) for (const tail of interleavings(lists.with(at, rest))) yield [first, ...tail];
}
