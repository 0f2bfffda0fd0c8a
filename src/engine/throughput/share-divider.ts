/**
 * Divides a database's throughput among the shards that hold its containers. Each such shard enforces a
 * *share*, a fraction of the rate, and reports its *need*, the fraction that it recently called for.
 *
 * The shares must not add up to more than 1. So a round raises shares only after every shard that was to give
 * some up has confirmed that, and it sets aside the share of a shard that does not answer.
 */
import { sharingShards } from '../../account/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import {
  type ShareGrant,
  type ShareLinks,
  type ShareReading,
  type ShareRequest,
  SILENCE_MS,
} from './share-protocol.ts';

/** An idle shard keeps this part of an equal share, so that its next requests pass. */
const FLOOR = 0.1;
/** A shard gets this much more than it has needed, if the others leave room. */
const HEADROOM = 1.1;
/** A shard that has not answered in this time counts as silent. */
const ANSWER_MS = 400;

interface Order {
  readonly shard: number;
  readonly before: number;
  readonly grant: ShareGrant;
}

/**
 * Divides `pool` max-min fairly: small needs are met, large ones get equal shares, and any surplus is split
 * equally.
 */
export function fairShares(pool: number, needs: readonly number[]): number[] {
  const wanted = needs.map((need) => Math.max(HEADROOM * need, (FLOOR * pool) / needs.length));
  let left = pool;
  for (const [place, share] of wanted.toSorted((a, b) => a - b).entries()) {
    const level = left / (needs.length - place);
    if (share > level) return wanted.map((one) => Math.min(one, level));
    left -= share;
  }
  return wanted.map((share) => share + left / needs.length);
}

/**
 * Divides the budgets of the databases for which this shard is the lowest-numbered holder. A round reads all
 * shares, lowers some and only then raises others. It depends on no earlier round, so a new leader can take
 * over.
 */
export class ShareDivider {
  readonly #runtime: Pick<Runtime, 'monotonicMs' | 'after'>;
  readonly #links: ShareLinks;
  #silentSinceMs = new Map<number, number>();
  #isRunning = false;
  #isDue = false;

  constructor(runtime: Pick<Runtime, 'monotonicMs' | 'after'>, links: ShareLinks) {
    this.#runtime = runtime;
    this.#links = links;
  }

  /** Runs a round, or one more after the present one. */
  async divide(): Promise<void> {
    this.#isDue = true;
    if (this.#isRunning) return;
    this.#isRunning = true;
    while (this.#isDue) {
      this.#isDue = false;
      await this.#round();
    }
    this.#isRunning = false;
  }

  async #round(): Promise<void> {
    const { account, shard: own } = this.#links;
    const databases = [...sharingShards(account)].filter(
      ([, shards]) => shards[0] === own && shards.length > 1,
    );
    const asked = databases.flatMap(([rid, shards]) => shards.map((shard) => ({ shard, rid })));
    const readings = await this.#askEach(asked, (all) => ({
      kind: 'read',
      databaseRids: all.map(({ rid }) => rid),
    }));
    const nowMs = this.#runtime.monotonicMs();
    const silent = asked.filter(({ shard, rid }) => !readings.has(`${shard} ${rid}`));
    this.#silentSinceMs = new Map(
      silent.map(({ shard }) => [shard, this.#silentSinceMs.get(shard) ?? nowMs]),
    );
    const orders = databases.flatMap(([rid, shards]) =>
      this.#plan(shards, (shard) => readings.get(`${shard} ${rid}`)),
    );
    const grantsOf = (all: Order[]): ShareRequest => ({
      kind: 'grant',
      grants: all.map(({ grant }) => grant),
    });
    const lowered = orders.filter(({ before, grant }) => grant.share <= before);
    const taken = await this.#askEach(lowered, grantsOf);
    const stuck = new Set(
      lowered.flatMap(({ shard, grant: { databaseRid } }) =>
        taken.has(`${shard} ${databaseRid}`) ? [] : databaseRid,
      ),
    );
    const raised = orders.filter(
      ({ before, grant }) => grant.share > before && !stuck.has(grant.databaseRid),
    );
    await this.#askEach(raised, grantsOf);
  }

  /** A silent shard keeps its share, and at least an equal one, with which a new leader would begin. */
  #plan(shards: readonly number[], readingOf: (shard: number) => ShareReading | undefined): Order[] {
    const nowMs = this.#runtime.monotonicMs();
    const heard = shards.flatMap((shard) => {
      const reading = readingOf(shard);
      return reading === undefined ? [] : { shard, ...reading };
    });
    const mayHoldMore = (shard: number) =>
      readingOf(shard) === undefined &&
      nowMs - (this.#silentSinceMs.get(shard) ?? nowMs) < SILENCE_MS.handOut;
    const held = heard.reduce((sum, { share }) => sum + share, 0);
    const pool = Math.min(heard.length / shards.length, shards.some(mayHoldMore) ? held : 1);
    const shares = fairShares(
      pool,
      heard.map(({ need }) => need),
    );
    const usedByAll = heard.reduce((sum, { used }) => sum + used, 0);
    return heard.map(({ shard, databaseRid, ticket, share: before, used }, place) => ({
      shard,
      before,
      grant: { databaseRid, ticket, share: shares[place] ?? before, usedElsewhere: usedByAll - used },
    }));
  }

  /** Sends each shard one request for its `items`. Returns the timely readings by shard and database. */
  async #askEach<T extends { readonly shard: number }>(
    items: readonly T[],
    requestFor: (items: T[]) => ShareRequest,
  ): Promise<Map<string, ShareReading>> {
    const byShard = new Map<number, T[]>();
    for (const item of items) {
      const own = byShard.get(item.shard) ?? [];
      byShard.set(item.shard, own);
      own.push(item);
    }
    const readings = new Map<string, ShareReading>();
    const asking = [...byShard].map(async ([shard, own]) => {
      const answer = await new Promise<readonly ShareReading[] | undefined>((resolve) => {
        const cancel = this.#runtime.after(ANSWER_MS, () => resolve(undefined));
        void this.#links.ask(shard, requestFor(own)).then(resolve).finally(cancel);
      });
      for (const reading of answer ?? []) readings.set(`${shard} ${reading.databaseRid}`, reading);
    });
    await Promise.all(asking);
    return readings;
  }
}
