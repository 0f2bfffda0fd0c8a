/**
 * Runs stored procedures and triggers. Each run is one optimistic transaction on one logical partition: it
 * takes no locks, and is repeated if a concurrent write invalidates it.
 */
import type { Directory, ScriptRecord } from '../../account/index.ts';
import { asBuffer, type Json, type JsonObject, stringifyJson } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  etagOf,
  type ItemKey,
  idIn,
  itemKey,
  type StoredPut,
  type TransactionOutcome,
} from '../../partition/index.ts';
import {
  effectivePartitionKey,
  extractPartitionKey,
  type PartitionKey,
  partitionKeyRange,
  readItem,
  requireKey,
  type TriggerType,
} from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import {
  outOfTime,
  SCRIPT_LIMITS,
  type ScriptOutcome,
  type ScriptRun,
  type ScriptRunner,
} from '../../script/index.ts';
import { isTooDeep } from '../../sql/index.ts';
import { type ContainerHandle, partitionFor } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { throughSplits } from '../catalog/region-partitions.ts';
import { findScript } from '../catalog/script-resources.ts';
import { headOf } from '../consistency/request-gate.ts';
import { requireVisible } from '../items/item-decision.ts';
import type { ItemOperations } from '../items/item-operations.ts';
import { isByRid } from '../items/item-rid.ts';
import { type FirstReply, firstReplies } from '../items/repeated-requests.ts';
import { renamedVersion, versionNameOf } from '../items/version-names.ts';
import type {
  IndexingChoice,
  ItemResult,
  ItemTarget,
  ItemWrite,
  Preconditions,
  RequestContext,
  ResultHead,
  ScriptExecution,
  ScriptResult,
  TriggerNames,
} from '../messages.ts';
import { ITEM_QUOTA, itemUsage } from '../requests/item-quota.ts';
import { ResultError } from '../requests/result-error.ts';
import { scriptFailure } from './script-failure.ts';
import { itemIn, withDigits } from './script-items.ts';
import type { ScriptScope } from './script-links.ts';
import { fairlyBlamed, scriptsEndAfterMs } from './script-time.ts';
import { ScriptTransaction, type ScriptTransactionOptions } from './script-transaction.ts';

export interface ScriptOperationsOptions extends ScriptTransactionOptions {
  readonly runtime: Runtime;
  readonly directory: Directory;
  readonly containers: Containers;
  readonly items: ItemOperations;
  readonly runner: ScriptRunner;
  readonly operationTimeoutMs: number;
}

/** The most attempts of a run that concurrent writes keep invalidating. */
const ATTEMPTS_MAX = 10;

/** Builds the reply of a run. Without the outcome of its commit, it has the etags that the script saw. */
type Finish = (outcome?: TransactionOutcome) => Omit<FirstReply, 'charge'>;

/** A run without its script's source and limits. `endMs` is the same for all runs of a request. */
type ScriptCall = Omit<ScriptRun, 'source' | 'limits'> & { readonly endMs: number };

/** A write with triggers around it. */
export type TriggeredWrite =
  | { readonly op: 'create' | 'upsert'; readonly write: ItemWrite }
  | { readonly op: 'replace'; readonly target: ItemTarget; readonly body: Buffer }
  | { readonly op: 'delete'; readonly target: ItemTarget };

export class ScriptOperations {
  readonly #options: ScriptOperationsOptions;

  constructor(options: ScriptOperationsOptions) {
    this.#options = options;
  }

  /** The item operations, for writes without triggers. */
  get items(): ItemOperations {
    return this.#options.items;
  }

  execute(execution: ScriptExecution): Promise<ScriptResult> {
    return throughSplits(() => this.#execute(execution));
  }

  async #execute(execution: ScriptExecution): Promise<ScriptResult> {
    const handle = this.items.owner(execution.path, execution);
    const { directory } = this.#options;
    if (isTooDeep(execution.arguments as Json[])) {
      throw new DatabaseError('BadRequest', 'The arguments of a stored procedure are nested too deeply.');
    }
    const script = findScript(directory, handle.record, 'storedProcedure', execution.id);
    const scope = await this.#scope(handle, execution.partitionKey, execution);
    const reply = await this.#transact(scope, execution, async (transaction, endMs) => {
      const { isLogging } = execution;
      const given = { kind: 'procedure', arguments: execution.arguments, isLogging } as const;
      const { body, log } = await this.#run(scope, script, transaction, { ...given, endMs });
      const text = JSON.stringify(body === undefined ? '' : body);
      return (outcome) => ({
        status: 200,
        body: bodyText(text, outcome ? transaction.renamed(outcome) : []),
        log,
      });
    });
    return { ...this.#head(scope, reply.charge), body: reply.body ?? Buffer.alloc(0), log: reply.log ?? '' };
  }

  /**
   * Runs a write with its triggers.
   * @throws DatabaseError as the write does, and `BadRequest` if a trigger fails.
   */
  write(triggered: TriggeredWrite, names: TriggerNames): Promise<ItemResult> {
    return throughSplits(() => this.#write(triggered, names));
  }

  async #write(triggered: TriggeredWrite, names: TriggerNames): Promise<ItemResult> {
    const request = 'write' in triggered ? triggered.write : triggered.target;
    const handle = this.items.owner(request.path, request);
    const triggers = this.#triggersOf(handle, triggered.op, names);
    const { key, body } = contentOf(handle, triggered);
    const scope = await this.#scope(handle, key, request);
    const resolved = 'write' in triggered ? triggered : await this.#byId(scope, triggered);
    const reply = await this.#transact(scope, request, async (transaction, endMs) => {
      if (triggered.op !== 'delete')
        transaction.written.incoming = 'write' in triggered ? triggered.write.body : triggered.body;
      let requestBody = requestBodyOf(transaction, scope, resolved, body);
      const event = { kind: 'trigger', operationType: operationName(triggered.op), arguments: [] } as const;
      for (const script of triggers.pre) {
        const given: ScriptCall = { ...event, requestBody, endMs };
        const outcome = await this.#run(scope, script, transaction, given);
        if (triggered.op !== 'delete') requestBody = itemIn(outcome.requestBody);
      }
      const done = perform(transaction, scope, resolved, requestBody);
      let ownBody: Json | undefined;
      for (const script of triggers.post) {
        const usage = itemUsage(scope.partition.applied);
        const responseValues = { MaxResourceQuota: ITEM_QUOTA, ResourceQuotaCurrentUsage: usage };
        const given = {
          ...event,
          requestBody,
          responseBody: ownBody ?? done.resource,
          responseValues,
          endMs,
        };
        ownBody = (await this.#run(scope, script, transaction, given)).body ?? ownBody;
      }
      return (outcome) => {
        // A post-trigger may have deleted the item that was just written.
        const put = outcome ? outcome.puts.get(done.key) : transaction.get(done.key);
        const result = { status: done.status, etag: put && etagOf(put), body: put && asBuffer(put.body) };
        if (ownBody === undefined || done.status === 204) return result;
        const text = stringifyJson(withDigits(ownBody, [result.body]));
        return { ...result, body: bodyText(text, outcome ? transaction.renamed(outcome) : []) };
      };
    });
    return { ...this.#head(scope, reply.charge), status: reply.status, etag: reply.etag, body: reply.body };
  }

  /** The write with its target's rid resolved to an id. */
  async #byId<W extends { readonly target: ItemTarget }>(scope: ScriptScope, write: W): Promise<W> {
    const { target } = write;
    if (!isByRid(scope.handle, target)) return write;
    const { key } = await this.items.findByRid({ ...scope, key: itemKey(scope.epk, target.id) });
    return { ...write, target: { ...target, id: idIn(key) } };
  }

  #head({ handle, record, partition }: ScriptScope, charge: number): ResultHead {
    return headOf(this.#options.directory.state, handle, record, partition, charge);
  }

  /** Runs `work` in a transaction and commits it. Retries if concurrent writes have invalidated it. */
  async #transact(
    scope: ScriptScope,
    { requestedAtMs, requestId }: RequestContext,
    work: (transaction: ScriptTransaction, endMs: number) => Promise<Finish>,
  ): Promise<FirstReply> {
    const { runtime, containers, operationTimeoutMs } = this.#options;
    const startMs = runtime.monotonicMs();
    const latestMs = (requestedAtMs ?? startMs) + scriptsEndAfterMs(operationTimeoutMs);
    const endMs = Math.min(startMs + SCRIPT_LIMITS.timeMs, latestMs);
    const hasRunTwice = () =>
      requestId !== undefined && scope.partition.retries.findRequest(requestId) !== undefined;
    for (let attempt = 1; ; attempt++) {
      containers.requireOpen(scope.handle, scope.record, scope.partition);
      const earlier = firstReplies(scope.partition, requestId);
      if (earlier !== undefined) return (await earlier)[0] as FirstReply;
      const transaction = new ScriptTransaction(this.#options, scope);
      const leftMs = endMs - runtime.monotonicMs();
      let isOutdated = false;
      try {
        let finish: Finish;
        try {
          finish = await work(transaction, endMs);
          if (scope.partition.applied.isUnfinished) await scope.partition.applied.unfinished;
          // Do not commit late: the client may have seen a timeout, and made a newer write that this would
          // overwrite.
          if (runtime.monotonicMs() >= endMs) throw outOfTime();
          // Another copy of the request may have written other items, which would not invalidate this run.
          if (hasRunTwice()) throw new DatabaseError('RetryWith', 'The request has run already.');
          if (requestId !== undefined)
            transaction.record(requestId, { charge: transaction.charge, ...finish() });
        } catch (error) {
          isOutdated = transaction.isOutdated;
          const hadMs = leftMs - transaction.waits.ms;
          await transaction.rollBack();
          throw fairlyBlamed(error, { hadMs, operationTimeoutMs });
        }
        return { ...finish(await transaction.commit()), charge: transaction.charge };
      } catch (error) {
        const isVoid = isOutdated || (error instanceof DatabaseError && error.code === 'RetryWith');
        if (isVoid && attempt < ATTEMPTS_MAX && runtime.monotonicMs() < endMs) continue;
        throw ResultError.withHead(error, this.#head(scope, transaction.charge));
      }
    }
  }

  /** @throws DatabaseError `BadRequest` when the script throws, `ScriptTimeout` when it takes too long. */
  async #run(
    { handle }: ScriptScope,
    script: ScriptRecord,
    transaction: ScriptTransaction,
    given: ScriptCall,
  ): Promise<Extract<ScriptOutcome, { kind: 'done' }>> {
    const outcome = await this.#options.runner.run(
      {
        ...given,
        source: script.definition.body,
        selfLink: handle.selfLink,
        altLink: handle.path,
        geospatialType: handle.geospatialType,
        isStrict: handle.isStrict,
        limits: SCRIPT_LIMITS,
        waits: transaction.waits,
        onWork: transaction.compute,
      },
      (requests, endMs) => transaction.answer(requests, endMs),
    );
    if (outcome.kind === 'done') return outcome;
    throw scriptFailure(outcome);
  }

  #triggersOf(
    handle: ContainerHandle,
    op: TriggeredWrite['op'],
    names: TriggerNames,
  ): { readonly pre: readonly ScriptRecord[]; readonly post: readonly ScriptRecord[] } {
    const { directory } = this.#options;
    const find = (id: string, type: TriggerType): ScriptRecord => {
      const script = directory.findScript(handle.record.rid, 'trigger', id);
      if (script === undefined)
        throw new DatabaseError(
          'BadRequest',
          `The trigger '${id}' does not exist. The input trigger '${id}' for the document is not present ` +
            'in the collection. Ensure to pass a valid trigger.',
        );
      const { trigger } = script.definition;
      if (trigger?.type !== type || !FIRES_ON[op].includes(trigger.operation)) {
        throw new DatabaseError(
          'BadRequest',
          `The trigger '${id}' is not a ${type}-trigger of the operation '${operationName(op)}'.`,
        );
      }
      return script;
    };
    return {
      pre: names.pre.map((id) => find(id, 'Pre')),
      post: names.post.map((id) => find(id, 'Post')),
    };
  }

  async #scope(
    handle: ContainerHandle,
    named: PartitionKey | undefined,
    context: RequestContext,
  ): Promise<ScriptScope> {
    const definition = handle.record.definition.partitionKey;
    const key = requireKey(definition, named);
    const epk = effectivePartitionKey(definition, key);
    const record = partitionFor(handle, epk);
    const { partition } = await this.#options.items.openForTransaction(handle, record, epk, context);
    const epkRange = partitionKeyRange(definition, key);
    return { handle, record, partition, key, epk, epkRange, decision: context.decision };
  }
}

/** For each kind of write, the trigger operations that fire on it. */
const FIRES_ON: Readonly<Record<TriggeredWrite['op'], readonly string[]>> = {
  create: ['All', 'Create'],
  upsert: ['All', 'Create', 'Update', 'Replace', 'Upsert'],
  replace: ['All', 'Update', 'Replace'],
  delete: ['All', 'Delete'],
};

function operationName(op: TriggeredWrite['op']): string {
  return op.charAt(0).toUpperCase() + op.slice(1);
}

/** The write's partition key, and the item as the client sent it. */
function contentOf(
  handle: ContainerHandle,
  triggered: TriggeredWrite,
): { readonly key: PartitionKey | undefined; readonly body: JsonObject | undefined } {
  if (triggered.op === 'delete') return { key: triggered.target.partitionKey, body: undefined };
  if (triggered.op === 'replace') {
    return { key: triggered.target.partitionKey, body: objectOf(triggered.body) };
  }
  const object = objectOf(triggered.write.body);
  const named = triggered.write.partitionKey;
  return { key: named ?? extractPartitionKey(handle.record.definition.partitionKey, object), body: object };
}

/** The parsed item, without system properties. */
function objectOf(body: Buffer): JsonObject {
  return JSON.parse(readItem(body).text.toString()) as JsonObject;
}

/**
 * The item that the triggers of a write see: for a delete the stored one, else the client's. If that takes
 * the place of a stored item, it has the stored item's links and the `_etag` and `_ts` that the client sent.
 *
 * @throws DatabaseError `NotFound` when there is nothing to replace or delete.
 */
function requestBodyOf(
  transaction: ScriptTransaction,
  { epk }: ScriptScope,
  triggered: TriggeredWrite,
  body: JsonObject | undefined,
): JsonObject {
  const parse = (text: Uint8Array) => JSON.parse(asBuffer(text).toString().trimStart()) as JsonObject;
  const stored =
    'target' in triggered
      ? requireVisible(transaction.get(itemKey(epk, triggered.target.id)))
      : triggered.op === 'upsert' && transaction.get(itemKey(epk, String(body?.id)));
  if (!stored) return { ...body };
  const item = parse(stored.body);
  if (transaction.written.incoming === undefined) return item;
  const sent = parse(transaction.written.incoming);
  const system = { _rid: item._rid, _self: item._self, _etag: sent._etag, _ts: sent._ts };
  return { ...body, ...system } as JsonObject;
}

interface Performed {
  readonly status: 200 | 201 | 204;
  readonly key: ItemKey;
  readonly resource: Json | undefined;
}

function perform(
  transaction: ScriptTransaction,
  { epk }: ScriptScope,
  triggered: TriggeredWrite,
  // Without the client's etag, the digits that the client sent prevail over those of the stored item.
  { _etag, ...body }: JsonObject,
): Performed {
  // A trigger may have set the id to any value, even one that cannot become a string. The write rejects that.
  const key = itemKey(epk, typeof body.id === 'string' ? body.id : '');
  if ('write' in triggered) {
    const { op, write } = triggered;
    const status = transaction.get(key) === undefined ? 201 : 200;
    const options = { disableAutomaticIdGeneration: true, ...writeOptions(write) };
    return { status, key, resource: transaction.write(op, body, options) };
  }
  const { op, target } = triggered;
  const oldKey = itemKey(epk, target.id);
  if (op === 'replace') {
    return { status: 200, key, resource: transaction.replace(oldKey, body, writeOptions(target)) };
  }
  transaction.delete(oldKey, writeOptions(target));
  return { status: 204, key: oldKey, resource: undefined };
}

/** The request's preconditions and indexing directive, as the options of a script's write. */
function writeOptions({ ifMatch, ifNoneMatch, indexing }: Preconditions & IndexingChoice): JsonObject {
  return {
    ...(ifMatch === undefined || ifMatch === '*' ? {} : { etag: ifMatch }),
    ...(ifNoneMatch === undefined ? {} : { ifNoneMatch }),
    ...(indexing === undefined ? {} : { indexAction: indexing.toLowerCase() }),
  };
}

/** A script's response with the final etags, which differ if other writes were logged while it ran. */
function bodyText(json: string, renamed: readonly [StoredPut, StoredPut][]): Buffer {
  let text = json;
  for (const [seen, put] of renamed) text = renamedVersion(text, versionNameOf(seen), versionNameOf(put));
  return Buffer.from(text);
}
