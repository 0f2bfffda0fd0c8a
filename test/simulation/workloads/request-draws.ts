import { type ConsistencyLevel, isStronger } from '../../../src/account/index.ts';
import { assert } from '../../../src/base/index.ts';
import type { PartitionNumber } from '../../../src/log/index.ts';
import type { OperationRecord } from '../checks/client-history.ts';
import { elementOf } from '../checks/inserted-set.ts';
import type { UniqueValues } from '../checks/unique-model.ts';
import type { ClientRequest, ItemName, RegionUnderTest } from '../environment/region-under-test.ts';
import type { SeededRandom } from '../environment/seeded-random.ts';
import { counterOf } from './counters.ts';
import { drawListTransaction, listsOf } from './lists.ts';
import { drawPatchShape } from './patch-shapes.ts';
import { levelOf, type Swarm } from './swarm.ts';

/** One client, which makes one request after the other. */
export interface Client {
  readonly number: number;
  /** Where it lives. */
  readonly region: string;
  /** A session ends when its tokens are of no use any more, and the client starts another one. */
  session: number;
  /** By range: the newest token of the session. */
  readonly tokens: Map<PartitionNumber, string>;
  /** By item. */
  readonly etags: Map<string, string>;
  /** How many requests in a row were refused for their tokens. */
  staleTokens: number;
}

const LEVELS: readonly ConsistencyLevel[] = ['Eventual', 'ConsistentPrefix', 'Session', 'BoundedStaleness'];
const PRIORITY_MAX = 3;
const STALE_TOKENS_MAX = 3;
/** Requests in one transaction. */
const BATCH_MAX = 4;
/** What a request may have, and one that makes a shared item has not. */
const PLAIN = {
  priority: undefined,
  ifMatch: undefined,
  sessionToken: undefined,
  batch: undefined,
  unique: undefined,
} as const;

/** What clients ask for next, given the world and what they have been told so far. */
export class RequestDraws {
  readonly #swarm: Swarm;
  /** The last tokens that anybody was given, by partition: clients pass them on. */
  readonly #tokens = new Map<PartitionNumber, string[]>();
  /** What a read may ask for in place of the account's level. */
  readonly #weakerLevels: readonly ConsistencyLevel[];
  #sessions = 0;
  #batches = 0;
  #values = 0;

  constructor(swarm: Swarm) {
    this.#swarm = swarm;
    this.#weakerLevels = LEVELS.filter((level) => isStronger(levelOf(swarm), level));
  }

  newClient(number: number, region: string): Client {
    return { number, region, session: ++this.#sessions, tokens: new Map(), etags: new Map(), staleTokens: 0 };
  }

  /** The creates of the counters and lists of all logical partitions. */
  shared(): ClientRequest[] {
    const keys = Array.from({ length: this.#swarm.partitionKeys }, (_, place) => `p${place + 1}`);
    const counters = this.#hasCounters ? keys.map(counterOf) : [];
    const lists = this.#hasLists ? keys.flatMap(listsOf) : [];
    return [...counters, ...lists].map((item) => {
      const client = { client: -1, session: ++this.#sessions };
      return { kind: 'create', item, value: this.#nextValue(), ...PLAIN, ...client };
    });
  }

  /** Of the first item, by nobody in particular. */
  plainUpsert(): ClientRequest {
    const client = { client: -1, session: ++this.#sessions };
    const item = { partitionKey: 'p1', id: 'i1' };
    return { kind: 'upsert', item, value: this.#nextValue(), ...PLAIN, ...client };
  }

  /** One of `shared`, by somebody else. */
  again(request: ClientRequest): ClientRequest {
    return { ...request, value: this.#nextValue(), session: ++this.#sessions };
  }

  get #hasCounters(): boolean {
    const { withCount, uniqueValues, conflicts } = this.#swarm;
    // All patches set one member too: where conflicts are kept they are not merged, and count apart.
    return withCount > 0 && uniqueValues === 0 && conflicts === 'lastWriter';
  }

  get #hasLists(): boolean {
    const { withLists, uniqueValues, account, defaultTtl } = this.#swarm;
    return withLists > 0 && uniqueValues === 0 && account !== 'multi' && defaultTtl === undefined;
  }

  /** Elements neither expire nor give way. */
  get #hasSet(): boolean {
    const { withInserts, uniqueValues, defaultTtl } = this.#swarm;
    return withInserts > 0 && uniqueValues === 0 && defaultTtl === undefined;
  }

  readonly #nextValue = (): string => `v${++this.#values}`;

  /** One request, or several that are one transaction. */
  next(client: Client, region: RegionUnderTest, random: SeededRandom): ClientRequest[] {
    const swarm = this.#swarm;
    const first = this.#draw(client, region, random);
    if (this.#hasLists && random.chance(swarm.withLists)) {
      const common = { ...first, batch: ++this.#batches };
      return drawListTransaction({ common, random, nextValue: this.#nextValue });
    }
    if (this.#hasCounters && random.chance(swarm.withCount)) return [this.#count(first, region, random)];
    if (this.#hasSet && random.chance(swarm.withInserts)) {
      const value = first.value ?? this.#nextValue();
      const item = elementOf(first.item.partitionKey, value);
      return [{ ...first, kind: 'create', item, value, ifMatch: undefined }];
    }
    const isBatch = region.batch !== undefined && swarm.items >= 2 && random.chance(swarm.withBatch);
    return isBatch ? this.#batch(first, random) : [this.#vary(first, random)];
  }

  #count(first: ClientRequest, region: RegionUnderTest, random: SeededRandom): ClientRequest {
    const { value = this.#nextValue(), item } = first;
    const isRead = random.chance(0.3);
    const counted = { kind: isRead ? 'read' : 'patch', value: isRead ? undefined : value } as const;
    const { rangeId } = region.locate(item);
    // Items of one partition key are in one range: the token is good for both.
    assert(rangeId === region.locate(counterOf(item.partitionKey)).rangeId, 'one key, one range');
    return { ...first, ...counted, item: counterOf(item.partitionKey), ifMatch: undefined };
  }

  #batch(first: ClientRequest, random: SeededRandom): ClientRequest[] {
    const batch = ++this.#batches;
    const readShare = random.pick([0, 0.3, 1]);
    const length = random.integer(2, Math.min(this.#swarm.items, BATCH_MAX));
    return Array.from({ length }, (_, place): ClientRequest => {
      const isRead = random.chance(readShare);
      return {
        ...first,
        batch,
        kind: isRead ? 'read' : 'upsert',
        item: { partitionKey: first.item.partitionKey, id: `i${place + 1}` },
        value: isRead ? undefined : this.#nextValue(),
        unique: isRead ? undefined : this.#drawUnique(random),
        ifMatch: undefined,
      };
    });
  }

  /** Some reads ask for less than the account promises, and some patches do more than usual. */
  #vary(request: ClientRequest, random: SeededRandom): ClientRequest {
    const { withRelaxing, hasPatchShapes } = this.#swarm;
    if (request.kind === 'patch' && hasPatchShapes) {
      return { ...request, shape: drawPatchShape(random, { isConditional: request.ifMatch !== undefined }) };
    }
    if (request.kind !== 'read' || this.#weakerLevels.length === 0) return request;
    if (!random.chance(withRelaxing)) return request;
    const level = random.pick(this.#weakerLevels);
    const sessionToken = level === 'Session' ? request.sessionToken : undefined;
    // No part of the client's session: what it shows may be older, or not yet committed.
    return { ...request, level, sessionToken, session: ++this.#sessions };
  }

  #draw(client: Client, region: RegionUnderTest, random: SeededRandom): ClientRequest {
    const swarm = this.#swarm;
    const item: ItemName = {
      partitionKey: `p${random.integer(1, swarm.partitionKeys)}`,
      id: `i${random.integer(1, swarm.items)}`,
    };
    const kind = random.weighted(swarm.mix);
    const hasBody = kind !== 'delete' && kind !== 'read';
    // Now and then an item without a number at the path.
    const priority = random.chance(0.15) ? undefined : random.integer(0, PRIORITY_MAX);
    const etag = random.chance(swarm.withIfMatch) ? client.etags.get(nameOf(item)) : undefined;
    return {
      kind,
      item,
      value: hasBody ? this.#nextValue() : undefined,
      priority,
      unique: hasBody ? this.#drawUnique(random) : undefined,
      ttl: hasBody ? this.#drawTtl(random) : undefined,
      ifMatch: kind === 'create' || kind === 'read' ? undefined : etag,
      sessionToken: this.#token(client, region.locate(item).partition, random),
      client: client.number,
      session: client.session,
      batch: undefined,
      level: undefined,
      shape: undefined,
    };
  }

  /** Most items go by their container; some live shorter, or for ever. */
  #drawTtl(random: SeededRandom): number | undefined {
    if (this.#swarm.defaultTtl === undefined || random.chance(0.5)) return undefined;
    return random.chance(0.2) ? -1 : random.integer(1, 8);
  }

  #drawUnique(random: SeededRandom): UniqueValues | undefined {
    const { uniqueValues } = this.#swarm;
    if (uniqueValues === 0) return undefined;
    const draw = () => `u${random.integer(1, uniqueValues)}`;
    return { slot: draw(), seat: draw() };
  }

  #token(client: Client, partition: PartitionNumber, random: SeededRandom): string | undefined {
    const swarm = this.#swarm;
    if (swarm.tokens === 'own') return client.tokens.get(partition);
    const tokens = this.#tokens.get(partition) ?? [];
    return tokens.length > 0 && random.chance(swarm.withToken) ? random.pick(tokens) : undefined;
  }

  /** What a client takes from an answer. */
  learn(client: Client, { request, partition, outcome, isVoid }: OperationRecord): void {
    if (isVoid || request.level !== undefined) return;
    if (outcome?.kind === 'refused' && outcome.code === 'ReadSessionNotAvailable') client.staleTokens += 1;
    else client.staleTokens = 0;
    if (client.staleTokens > STALE_TOKENS_MAX) {
      // The region that gave the token lost its disk: nobody will ever reach it.
      client.session = ++this.#sessions;
      client.tokens.clear();
    }
    if (outcome?.kind !== 'ok') return;
    const { etag, token } = outcome;
    const key = nameOf(request.item);
    if (etag === undefined) client.etags.delete(key);
    else client.etags.set(key, etag);
    // The answer comes from a state that covers the token sent, so the new token takes its place.
    client.tokens.set(partition, token);
    const tokens = this.#tokens.get(partition) ?? [];
    tokens.push(token);
    if (tokens.length > 8) tokens.shift();
    this.#tokens.set(partition, tokens);
  }
}

export function nameOf({ partitionKey, id }: ItemName): string {
  return `${partitionKey}/${id}`;
}
