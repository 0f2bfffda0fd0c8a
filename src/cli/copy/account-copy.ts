/** Finds the containers that a copy covers, prepares them in the target, and drives their copies. */
import { setTimeout as sleep } from 'node:timers/promises';
import { parsePartitionKeyDefinition } from '../../resource/index.ts';
import { Refusal, type SqlClient } from '../data/sql-client.ts';
import { CommandError } from '../terminal.ts';
import { ContainerCopy, type CopyContext } from './container-copy.ts';
import {
  checkPartitionKey,
  copyEncryptionKeys,
  copyScripts,
  createLike,
  differences,
  isSecondaryIndex,
  type Resource,
  type Sides,
} from './definitions.ts';

/** Without a database, the whole account. */
export interface Scope {
  readonly database: string | undefined;
  readonly container: string | undefined;
}

interface Listed {
  readonly database: Resource;
  /** By `DATABASE/CONTAINER`. */
  readonly containers: ReadonlyMap<string, Resource>;
}

interface Running {
  readonly copy: ContainerCopy;
  readonly link: string;
  readonly sourceRid: string;
  readonly targetRid: string;
}

const POLL_MS = 1000;
const SCAN_MS = 5000;
/** Scripts take three requests for each container, and the service limits such requests. */
const SCRIPTS_MS = 60_000;

export class AccountCopy {
  readonly #context: CopyContext;
  readonly #scope: Scope;
  readonly #sides: Sides;
  /** By `DATABASE/CONTAINER`. */
  readonly #running = new Map<string, Running>();

  constructor(context: CopyContext, scope: Scope) {
    this.#context = context;
    this.#scope = scope;
    this.#sides = { ...context, note: (message) => context.report.note(message) };
  }

  get counts(): { readonly containers: number; readonly failed: number } {
    const failed = [...this.#running.values()].reduce((sum, { copy }) => sum + copy.refusedCount, 0);
    return { containers: this.#running.size, failed };
  }

  /** Resolves once the target has every item that the source had at the start, or has refused it. */
  async copy(): Promise<void> {
    await this.#checkAccounts();
    await this.#scan(true);
    await Promise.all(
      [...this.#running.keys()].map(async (name) => {
        while (!(await this.#advance(name)));
      }),
    );
  }

  /** Copies until the process ends. */
  async follow(): Promise<never> {
    const { report } = this.#context;
    await this.#checkAccounts();
    await this.#scan(true);
    let scannedMs = performance.now();
    let scriptsMs = scannedMs;
    for (;;) {
      const reached = await Promise.all([...this.#running.keys()].map((name) => this.#advance(name)));
      if (!reached.includes(false)) {
        report.caughtUp(this.counts);
        await sleep(POLL_MS);
      }
      if (performance.now() - scannedMs >= SCAN_MS) {
        await this.#scan(false).catch(unlessDeleted);
        scannedMs = performance.now();
      }
      if (performance.now() - scriptsMs >= SCRIPTS_MS) {
        for (const { link } of this.#running.values())
          report.scripts += await copyScripts(this.#sides, link).catch(unlessDeleted);
        scriptsMs = performance.now();
      }
    }
  }

  async #checkAccounts(): Promise<void> {
    const from = await addressesOf(this.#context.source, 'source');
    const to = await addressesOf(this.#context.target, 'target');
    if (from.some((address) => to.includes(address)))
      throw new CommandError('--from and --to name the same account');
  }

  /** Resolves to whether the container has caught up, or is no longer in the source. */
  async #advance(name: string): Promise<boolean> {
    const { copy, link, sourceRid } = this.#running.get(name) as Running;
    try {
      return await copy.advance();
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      const { status, text } = await this.#context.source.demand({ method: 'GET', path: link }, 404);
      if (status !== 404 && JSON.parse(text)._rid === sourceRid)
        throw new CommandError(`cannot copy ${name}: ${error.message}`);
      this.#forget(name);
      return true;
    }
  }

  #forget(name: string): void {
    this.#running.delete(name);
    this.#context.stateFile.containers.delete(name);
    this.#sides.note(`${name} was deleted in the source; it stays in the target`);
  }

  /** Starts a copy of each container that has none. It changes nothing unless all partition keys agree. */
  async #scan(isFirst: boolean): Promise<void> {
    const { source, target, stateFile } = this.#context;
    const wanted = await listScope(source, this.#scope);
    const present = await listScope(target, this.#scope);
    const sources = new Map(wanted.flatMap(({ containers }) => [...containers]));
    const targets = new Map(present.flatMap(({ containers }) => [...containers]));
    const { database, container } = this.#scope;
    if (isFirst && database !== undefined && (container === undefined ? wanted.length : sources.size) === 0)
      throw new CommandError(
        `${[database, container].filter(Boolean).join('/')} does not exist in the source`,
      );
    for (const name of this.#running.keys()) if (!sources.has(name)) this.#forget(name);
    for (const [name, resource] of sources) {
      const existing = targets.get(name);
      if (existing !== undefined) checkPartitionKey(name, resource, existing);
    }
    if (isFirst) stateFile.save();
    for (const { database, containers } of wanted) {
      if (!present.some((other) => other.database.id === database.id))
        await createLike(this.#sides, 'dbs', database, database.id);
      for (const [name, resource] of containers)
        if (!isSecondaryIndex(resource)) await this.#start(name, database.id, resource, targets.get(name));
      for (const [name, resource] of containers)
        if (isSecondaryIndex(resource) && !targets.has(name))
          await createLike(this.#sides, `dbs/${database.id}/colls`, resource, name);
    }
  }

  async #start(
    name: string,
    database: string,
    source: Resource,
    existing: Resource | undefined,
  ): Promise<void> {
    const { stateFile, report } = this.#context;
    const { note } = this.#sides;
    const running = this.#running.get(name);
    const saved = stateFile.containers.get(name);
    if (saved && running?.sourceRid === source._rid && running.targetRid === existing?._rid) {
      saved.pair = pairOf(source, existing);
      return;
    }
    const link = `dbs/${database}/colls/${source.id}`;
    const resumed = existing !== undefined && saved?.pair === pairOf(source, existing) ? saved : undefined;
    if (resumed !== undefined) note(`resuming ${name} from ${stateFile.path}`);
    else if (saved !== undefined) note(`${name} was replaced on one side, so its copy starts again`);
    await copyEncryptionKeys(this.#sides, database, source);
    const target = existing ?? (await createLike(this.#sides, `dbs/${database}/colls`, source, name));
    checkPartitionKey(name, source, target);
    const differing = existing === undefined ? [] : differences(source, existing);
    if (differing.length > 0) note(`${name} exists in the target, and keeps its own ${differing.join(', ')}`);
    if (target.defaultTtl !== undefined)
      note(`in ${name}, the time to live of an item starts again when it is copied`);
    report.scripts += await copyScripts(this.#sides, link);
    report.expect(resumed === undefined ? await countItems(this.#context.source, link) : undefined);
    const state = resumed ?? {
      pair: pairOf(source, target),
      positions: [{ min: '', max: 'FF' }],
      refused: [],
    };
    stateFile.containers.set(name, state);
    const definition = parsePartitionKeyDefinition(Object(target.partitionKey));
    const copy = new ContainerCopy(this.#context, { name, link, definition, state });
    this.#running.set(name, { copy, link, sourceRid: source._rid, targetRid: target._rid });
  }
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

async function listScope(client: SqlClient, scope: Scope): Promise<Listed[]> {
  const listed: Listed[] = [];
  for (const database of await client.list<Resource>('dbs', 'Databases')) {
    if (database.id !== (scope.database ?? database.id)) continue;
    const all = await client.list<Resource>(`dbs/${database.id}/colls`, 'DocumentCollections');
    const covered = all.filter(({ id }) => id === (scope.container ?? id));
    listed.push({ database, containers: new Map(covered.map((one) => [`${database.id}/${one.id}`, one])) });
  }
  return listed;
}

/** The endpoints of an account's regions. */
async function addressesOf(client: SqlClient, side: string): Promise<string[]> {
  const { text } = await client.demand({ method: 'GET', path: '' }).catch((error) => {
    if (!(error instanceof Refusal)) throw error;
    const problem = error.status === 401 ? 'it does not accept the key (401)' : error.message;
    throw new CommandError(`cannot read the ${side} at ${client.endpoint}: ${problem}`);
  });
  const regions: { databaseAccountEndpoint: string }[] = JSON.parse(text).readableLocations ?? [];
  const endpoints = [client.endpoint, ...regions.map((region) => region.databaseAccountEndpoint)];
  return endpoints.map((endpoint) => new URL(endpoint).host.replace(/^(localhost|\[::1\])/, '127.0.0.1'));
}

/** The source's estimate, if it gives one. */
async function countItems(client: SqlClient, link: string): Promise<number | undefined> {
  const headers = { 'x-ms-documentdb-populatequotainfo': 'True' };
  const response = await client.send({ method: 'GET', path: link, headers });
  const count = /documentsCount=(\d+)/.exec(String(response.headers['x-ms-resource-usage']))?.[1];
  return count === undefined ? undefined : Number(count);
}
