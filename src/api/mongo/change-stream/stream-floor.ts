/**
 * Keeps the tokens of a stream on many collections short. A time alone cannot be a position, because another
 * region's write may arrive after later ones. So the stream asks every shard of every region which writes it
 * has, and from which time its next ones date. The lowest of these times then stands for each collection
 * that the stream has read to its end. While a region does not answer, the floor stays where it is.
 *
 * That time is the *stream floor*. A resume token lists only the collections that the floor does not
 * describe, and a resumed stream reads all others from the floor on.
 *
 * A shard answers with the time after its last logged write, or a minute ago if that is later, which holds
 * after a restart too. So an idle shard holds the floor back by a minute.
 */
import { shardNumbers } from '../../../account/index.ts';
import { VersionVector } from '../../../causality/index.ts';
import type { LogHeads } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Services } from '../operation.ts';
import { type Floor, seenText } from './resume-token.ts';
import { positionIn, type StreamPosition } from './stream-position.ts';

/** Once a token lists more collections than this, the stream asks the shards which of them are idle. */
const LISTED_MAX = 4;
const TIMEOUT_MS = 1_000;
/** The pause between rounds of questions. It doubles while they leave many collections listed. */
const PAUSE_MS_MIN = 1_000;
const PAUSE_MS_MAX = 30_000;
const PAUSE_MS_PER_QUESTION = 50;

/** For each region, the answers of its shards. This region comes first. */
type Answers = readonly (readonly LogHeads[])[];

export class StreamFloor {
  floor: Floor | undefined;
  readonly #services: Services;
  readonly #position: StreamPosition;
  #answers: Answers | undefined;
  #dueMs = 0;
  #pauseMs = PAUSE_MS_MIN;

  constructor(services: Services, position: StreamPosition) {
    this.#services = services;
    this.#position = position;
  }

  /** Asks the shards if that is due. `raise` uses their answers. Undefined if nothing is asked. */
  ask(collections: () => readonly Collection[]): Promise<void> | undefined {
    const { engine, runtime } = this.#services;
    if (runtime.monotonicMs() < this.#dueMs) return undefined;
    const isShort = this.#listedCount <= LISTED_MAX;
    if (isShort) this.#pauseMs = PAUSE_MS_MIN;
    const path = isShort ? undefined : collections()[0]?.path;
    if (path === undefined) return undefined;
    const others = engine.account.regions.map(({ name }) => name).filter((name) => name !== engine.region);
    const shards = shardNumbers(engine.account);
    const pauseMs = Math.max(this.#pauseMs, (others.length + 1) * shards.length * PAUSE_MS_PER_QUESTION);
    this.#dueMs = runtime.monotonicMs() + pauseMs;
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
    const askRegion = (servedBy: string) =>
      Promise.all(
        shards.map((shard) => engine.items.logHeads({ path, shard, servedBy, forwardTimeoutMs: TIMEOUT_MS })),
      );
    return Promise.all([engine.region, ...others].map(askRegion)).then(
      (answers) => {
        this.#answers = answers;
      },
      (error: unknown) => {
        if (!(error instanceof DatabaseError)) this.#services.onFault(error);
      },
    );
  }

  get #listedCount(): number {
    let count = 0;
    for (const [rid, { seen }] of this.#position.collections)
      if (seen !== undefined && this.floor?.seen.get(rid) !== seen) count++;
    return count;
  }

  /** Takes the floor from the last answers. `collections` must be all that the stream follows. */
  raise(collections: () => readonly Collection[]): void {
    const answers = this.#answers;
    if (answers === undefined) return;
    const position = this.#position;
    const { account } = this.#services.engine;
    const all = answers.flat();
    const watched = collections();
    // A collection that the token does not list is read from the floor, so each must have a position by now.
    if (all.some(({ revision }) => revision > account.revision)) return;
    if ([...position.collections.values()].some(({ rewindEtag }) => rewindEtag !== undefined)) return;
    if (watched.some(({ record }) => positionIn(position, record.rid).etag === undefined)) return;
    this.#answers = undefined;
    if (answers.length !== account.regions.length) return;
    const time = all.reduce((lowest, { nextTime }) => Math.min(lowest, nextTime), Infinity);
    const quiet = watched
      .map((collection) => [collection.record.rid, writesBefore(time, collection, answers)] as const)
      .filter(
        (entry): entry is [string, string] =>
          entry[1] !== undefined && entry[1] === positionIn(position, entry[0]).seen,
      );
    if (quiet.length > 0) this.floor = { time, seen: new Map(quiet) };
  }
}

/** The `seenText` of all writes to the collection, if this region has them all and they are before `time`. */
function writesBefore(time: number, { record }: Collection, answers: Answers): string | undefined {
  const positions: Record<string, [number, number][]> = {};
  for (const { id } of record.partitions) {
    const byRegion = answers.map((shards) =>
      shards.flatMap(({ heads }) => heads.get(record.rid)?.get(id) ?? []),
    );
    const own = byRegion[0]?.[0];
    if (own === undefined || own.time >= time || byRegion.some(({ length }) => length === 0))
      return undefined;
    const vector = new VersionVector(own.vector);
    if (!byRegion.flat().every((head) => vector.coversAll(new VersionVector(head.vector)))) return undefined;
    positions[id] = [...vector.entries()];
  }
  return seenText(positions);
}
