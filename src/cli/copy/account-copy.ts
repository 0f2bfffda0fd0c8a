/** Prepares the containers that a copy covers in the target, and drives their copies. */
import { setTimeout as sleep } from 'node:timers/promises';
import { parsePartitionKeyDefinition } from '../../resource/index.ts';
import { API_NAMES, ApiContainer } from '../data/api-container.ts';
import { partitionKeyOf } from '../data/partition-keys.ts';
import { Refusal, type SqlClient } from '../data/sql-client.ts';
import { type TransactionKind, WholeRead } from '../data/whole-read.ts';
import type { OtherApi } from '../files/item-ids.ts';
import { ContainerCopy, type ContainerPlan, type CopyContext } from './container-copy.ts';
import {
  apiAt,
  checkPartitionKey,
  copyBuckets,
  copyEncryptionKeys,
  copyPolicies,
  copyScripts,
  createDatabaseLike,
  createInApiLike,
  createLike,
  differences,
  hasSameKey,
  isSecondaryIndex,
  type Resource,
  type Sides,
  sourceOffer,
} from './definitions.ts';
import { missesDeletes } from './delete-feed.ts';
import { SchemaCopy } from './schema-copy.ts';
import { checkAccounts, checkListed, listScope, type Scope } from './scope.ts';
import type { ContainerState } from './state-file.ts';

export interface CopyOptions {
  /** The paths of the target's partition key, if they are not the source's. */
  readonly partitionKey: string | undefined;
  readonly restartTtl: boolean;
  /** Whether a later read can continue this one, so that following deletes pays. */
  readonly isContinued: boolean;
}

/** A container of the source, and the target's if there is one. */
interface Pair {
  /** `DATABASE/CONTAINER`. */
  readonly name: string;
  readonly database: string;
  readonly link: string;
  readonly source: Resource;
  readonly existing: Resource | undefined;
}

interface Running {
  readonly copy: ContainerCopy;
  readonly link: string;
  readonly sourceRid: string;
  readonly targetRid: string;
  readonly whole: WholeRead;
  /** The end of a range's feed has whole transactions, but not their deletes or their other ranges. */
  readonly splittable: readonly TransactionKind[];
  readonly schema: SchemaCopy | undefined;
  /** Of the source's definition, when it was last compared with the target's. */
  etag: unknown;
}

const POLL_MS = 1000;
const SCAN_MS = 5000;
/** Scripts take three requests for each container, and the service limits such requests. */
const SCRIPTS_MS = 60_000;
const DELETED = 'was deleted in the source; it stays in the target';
const EMPTIED =
  'was truncated or recreated in the source; its earlier items stay in the target, and --verify lists them';

export class AccountCopy {
  readonly #context: CopyContext;
  readonly #scope: Scope;
  readonly #options: CopyOptions;
  readonly #sides: Sides;
  /** By `DATABASE/CONTAINER`. */
  readonly #running = new Map<string, Running>();
  /** The containers that cannot be copied, with the last reason. `--follow` tries them again. */
  readonly #skipped = new Map<string, string>();
  #missesEarlierDeletes = false;

  constructor(context: CopyContext, scope: Scope, options: CopyOptions) {
    this.#context = context;
    this.#scope = scope;
    this.#options = options;
    this.#sides = { ...context, note: (message) => context.report.note(message) };
  }

  get counts(): { readonly containers: number; readonly failed: number; readonly skipped: number } {
    const failed = [...this.#running.values()].reduce((sum, { copy }) => sum + copy.refusedCount, 0);
    return { containers: this.#running.size, failed, skipped: this.#skipped.size };
  }

  /** Whether a copy from the beginning would overlook items that the target should no longer have. */
  get hasStrayItems(): boolean {
    return (
      this.#missesEarlierDeletes || [...this.#running.values()].some(({ whole }) => whole.hasMissedDeletes)
    );
  }

  /** Resolves once the target has every item that the source had at the start, or has refused it. */
  async copy(): Promise<void> {
    await this.#scan(true);
    await Promise.all(
      [...this.#running.keys()].map(async (name) => {
        while (!(await this.#advance(name, { isFinal: true })));
      }),
    );
  }

  /** Copies until the process ends. */
  async follow(): Promise<never> {
    const { report } = this.#context;
    await this.#scan(true);
    let scannedMs = performance.now();
    let scriptsMs = scannedMs;
    for (;;) {
      const reached = await Promise.all(
        [...this.#running.keys()].map((name) => this.#advance(name, { isFinal: false })),
      );
      if (!reached.includes(false)) {
        report.caughtUp(this.counts);
        await sleep(POLL_MS);
      }
      if (performance.now() - scannedMs >= SCAN_MS) {
        await this.#scan(false).catch(unlessDeleted);
        scannedMs = performance.now();
      }
      if (performance.now() - scriptsMs >= SCRIPTS_MS) {
        for (const [name, { link }] of this.#running)
          await this.#attempt(name, async () => {
            report.scripts += await copyScripts(this.#sides, link).catch(unlessDeleted);
          });
        scriptsMs = performance.now();
      }
    }
  }

  /**
   * Resolves to whether the container has caught up, is no longer in the source, or cannot be copied.
   * `isFinal`: the copy ends when it has caught up, so it must then have whole transactions.
   */
  async #advance(name: string, { isFinal }: { readonly isFinal: boolean }): Promise<boolean> {
    const { copy, link, sourceRid, whole, splittable } = this.#running.get(name) as Running;
    try {
      const hasCaughtUp = await copy.advance();
      if (isFinal) await whole.checkTransactions(splittable);
      for (const gap of whole.takeGaps()) this.#context.report.gap(gap);
      this.#skipped.delete(name);
      return hasCaughtUp;
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      const { status, text } = await this.#context.source.demand({ method: 'GET', path: link }, 404);
      if (status !== 404 && JSON.parse(text)._rid === sourceRid) this.#skip(name, error);
      else this.#forget(name, status === 404 ? DELETED : EMPTIED);
      return true;
    }
  }

  /** A key that is no longer accepted, like a server that stays away, ends the whole copy. */
  #skip(name: string, error: unknown): void {
    if (!(error instanceof Refusal) || error.status === 401) throw error;
    // Azure adds a new activity id to each message.
    const problem = error.message.replace(/\s*ActivityId: .*/s, '');
    if (this.#skipped.get(name) !== problem) this.#context.report.skippedContainer(name, problem);
    this.#skipped.set(name, problem);
    this.#running.delete(name);
  }

  #attempt(name: string, work: () => Promise<unknown>): Promise<unknown> {
    return work().catch((error: unknown) => this.#skip(name, error));
  }

  #forget(name: string, reason = DELETED): void {
    this.#running.delete(name);
    this.#context.stateFile.containers.delete(name);
    this.#sides.note(`${name} ${reason}`);
  }

  /** Starts a copy of each container that has none. */
  async #scan(isFirst: boolean): Promise<void> {
    const { source, target, stateFile } = this.#context;
    if (isFirst) await checkAccounts(source, target);
    const wanted = await listScope(source, this.#scope);
    if (isFirst) checkListed(this.#scope, wanted);
    const present = await listScope(target, this.#scope);
    const sources = new Set(
      wanted.flatMap(({ database, containers }) => [database.id, ...containers.keys()]),
    );
    const targets = new Map(present.flatMap(({ containers }) => [...containers]));
    for (const name of this.#running.keys()) if (!sources.has(name)) this.#forget(name);
    for (const name of this.#skipped.keys()) if (!sources.has(name)) this.#skipped.delete(name);
    if (isFirst) stateFile.save();
    for (const { database, containers } of wanted) {
      const { id } = database;
      try {
        if (!present.some((other) => other.database.id === id))
          await createDatabaseLike(this.#sides, database);
        this.#skipped.delete(id);
      } catch (error) {
        for (const name of containers.size > 0 ? containers.keys() : [id]) this.#skip(name, error);
        continue;
      }
      for (const [name, resource] of containers) {
        const pair = { name, database: id, link: `dbs/${id}/colls/${resource.id}`, source: resource };
        if (!isSecondaryIndex(resource))
          await this.#attempt(name, () => this.#start({ ...pair, existing: targets.get(name) }));
      }
      for (const [name, resource] of containers) {
        if (!isSecondaryIndex(resource) || targets.has(name)) continue;
        await this.#attempt(name, async () => {
          await createLike(this.#sides, `dbs/${id}/colls`, resource, name);
          this.#skipped.delete(name);
        });
      }
    }
  }

  async #start(pair: Pair): Promise<void> {
    const { name, database, link, source, existing } = pair;
    const { stateFile, report } = this.#context;
    const { note } = this.#sides;
    const running = this.#running.get(name);
    const saved = stateFile.containers.get(name);
    if (saved && running?.sourceRid === source._rid && running.targetRid === existing?._rid) {
      saved.pair = pairOf(source, existing);
      return this.#followDefinition(running, name, source, existing);
    }
    const ownApi = await apiAt(this.#context.source, link);
    if (ownApi !== undefined && this.#options.partitionKey !== undefined)
      throw new Refusal(400, `--partition-key applies only to NoSQL, not to the ${API_NAMES[ownApi]} API`);
    // Gremlin reads a graph's items as they are stored, here as in Azure.
    const api = ownApi === 'gremlin' ? undefined : ownApi;
    let target = await this.#prepare(pair, api);
    const resumed = existing !== undefined && saved?.pair === pairOf(source, existing) ? saved : undefined;
    if (existing !== undefined && saved !== undefined && !saved.pair.startsWith(`${source._rid} `))
      report.gap(`${name} ${EMPTIED}`);
    if (resumed === undefined && saved !== undefined)
      note(`${name} was replaced on one side, so its copy starts again`);
    else if (resumed !== undefined && !this.#skipped.has(name))
      note(`resuming ${name} from ${stateFile.path}`);
    report.scripts += await copyScripts(this.#sides, link);
    report.expect(resumed === undefined ? await countItems(this.#context.source, link) : undefined);
    const state: ContainerState = resumed ?? {
      pair: pairOf(source, target),
      positions: [{ min: '', max: 'FF' }],
      refused: [],
      ...(saved?.parts && { parts: saved.parts }),
    };
    stateFile.containers.set(name, state);
    const place = { database, container: source.id };
    const whole = new WholeRead(this.#context.source, place);
    await whole.begin({ snapshot: false });
    for (const gap of whole.takeGaps()) report.gap(gap);
    if (api !== 'cassandra' && missesDeletes(state)) {
      this.#missesEarlierDeletes = true;
      report.gap(
        `${name}: items that were deleted since the earlier run stay in the target; --verify lists them`,
      );
    }
    const through = api && new ApiContainer(this.#context.target, api, place);
    const schema =
      through &&
      new SchemaCopy({
        source: new ApiContainer(this.#context.source, through.api, place),
        target: through,
        state,
        note: (message) => note(`${name}: ${message}`),
      });
    const copies = new ApiContainer(this.#context.target, 'nosql', place);
    const expiry = await this.#expiryOf(pair, target, api, copies);
    if (schema !== undefined || expiry === 'timestamps') {
      await schema?.refresh();
      target = await readResource(this.#context.target, link);
      state.pair = pairOf(source, target);
    }
    const copy = new ContainerCopy(this.#context, {
      name,
      link,
      state,
      definition: parsePartitionKeyDefinition(Object(target.partitionKey)),
      sourceDefinition: parsePartitionKeyDefinition(Object(source.partitionKey)),
      isRekeyed: !hasSameKey(source, target),
      through:
        expiry === 'timestamps'
          ? { container: copies }
          : through && schema && { container: through, fields: schema.fields },
      rowSchema: api === 'cassandra' ? schema : undefined,
      expiry,
      // A Cassandra row carries its own tombstones.
      followsDeletes: api !== 'cassandra' && (this.#options.isContinued || state.deletes !== undefined),
    });
    const rids = { sourceRid: source._rid, targetRid: target._rid };
    const splittable: TransactionKind[] = api === 'cassandra' ? ['parts'] : ['deletes', 'parts'];
    // A table's policies are those of its container.
    const followed = api === 'table' ? undefined : schema;
    this.#running.set(name, { copy, link, ...rids, whole, splittable, schema: followed, etag: source._etag });
  }

  /** Carries or names what has changed in the definition of a container that is being copied. */
  async #followDefinition(running: Running, name: string, source: Resource, target: Resource): Promise<void> {
    if (running.schema !== undefined) return running.schema.refresh();
    const differing = running.etag === source._etag ? [] : differences(source, target);
    running.etag = source._etag;
    if (differing.length > 0)
      this.#sides.note(
        `${name} was redefined in the source; the target keeps its own ${differing.join(', ')}`,
      );
  }

  /** Resolves to the target's container. */
  async #prepare(
    { name, database, link, source, existing }: Pair,
    api: OtherApi | undefined,
  ): Promise<Resource> {
    const sides = this.#sides;
    const { partitionKey } = this.#options;
    const wanted =
      partitionKey === undefined ? source : { ...source, partitionKey: partitionKeyOf(partitionKey) };
    if (existing !== undefined) {
      const present = await apiAt(sides.target, link);
      if ((present ?? 'gremlin') !== (api ?? 'gremlin'))
        throw new Refusal(
          409,
          `in the target it is a container of the ${present ? API_NAMES[present] : 'NoSQL'} API`,
        );
      checkPartitionKey(name, wanted, existing);
      const differing = this.#skipped.has(name) ? [] : differences(source, existing);
      if (differing.length > 0)
        sides.note(`${name} exists in the target, and keeps its own ${differing.join(', ')}`);
    }
    await copyEncryptionKeys(sides, database, source);
    if (existing !== undefined) return existing;
    if (api === undefined) {
      const created = await createLike(sides, `dbs/${database}/colls`, wanted, name);
      checkPartitionKey(name, wanted, created);
      return created;
    }
    await createInApiLike(sides, api, { database, container: source.id });
    if (api === 'table') await copyPolicies(sides, link, source);
    const created = await readResource(sides.target, link);
    await copyBuckets(sides, await sourceOffer(sides, source, name), created, name);
    return created;
  }

  async #expiryOf(
    { name, source }: Pair,
    target: Resource,
    api: OtherApi | undefined,
    copies: ApiContainer<'nosql'>,
  ): Promise<ContainerPlan['expiry']> {
    const [from, to] = [source.defaultTtl, target.defaultTtl];
    const { restartTtl } = this.#options;
    if (api === 'cassandra') {
      if (restartTtl) this.#sides.note(`in ${name}, cells keep their expiry times in spite of --restart-ttl`);
      return undefined;
    }
    // With a `ttlPropertyPath`, each item holds the start of its time to live.
    if (typeof to !== 'number' || target.ttlPropertyPath) return undefined;
    if (restartTtl || typeof from !== 'number') {
      this.#sides.note(`in ${name}, the time to live of an item starts again when it is copied`);
      return undefined;
    }
    // Only an Orrery server accepts this request, and only with a key.
    if (api === undefined && (await copies.send('write')).status === 200) return 'timestamps';
    // The other APIs keep that time beside the item, so their next write restores the full time to live.
    const lasts =
      api === undefined ? ', which later writes keep unless they change it; see --restart-ttl' : '';
    this.#sides.note(`in ${name}, an item that expires gets the seconds that it has left as its ttl${lasts}`);
    return { source: from, target: to, name: api === 'mongo' ? '~ttl' : 'ttl' };
  }
}

async function readResource(client: SqlClient, link: string): Promise<Resource> {
  return JSON.parse((await client.demand({ method: 'GET', path: link })).text);
}

/** Identifies a source and a target container. Rids are not enough: a new Orrery account reuses them. */
function pairOf(source: Resource, target: Resource): string {
  return [source._rid, source._ts, target._rid, target._ts].join(' ');
}

/** The next scan deals with a container that was deleted meanwhile. */
function unlessDeleted(error: unknown): number {
  if (error instanceof Refusal && error.status === 404) return 0;
  throw error;
}

/** The source's estimate, if it gives one. */
async function countItems(client: SqlClient, link: string): Promise<number | undefined> {
  const headers = { 'x-ms-documentdb-populatequotainfo': 'True' };
  const response = await client.send({ method: 'GET', path: link, headers });
  const count = /documentsCount=(\d+)/.exec(String(response.headers['x-ms-resource-usage']))?.[1];
  return count === undefined ? undefined : Number(count);
}
