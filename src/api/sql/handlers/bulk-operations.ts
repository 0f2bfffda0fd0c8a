/**
 * Runs the operations of a bulk request. The writes to one partition go to the engine in one call, which
 * `engine/items/item-bulk.ts` serves. Reads, repeated items, and the writes that the engine defers run alone.
 *
 * A client packs unrelated writes into one request. So only those with a condition go to the region that
 * decides them, and the others neither wait for that region nor fail with it.
 */
import { needsMajority } from '../../../account/index.ts';
import {
  type BulkWrite,
  type ItemResult,
  type ItemTarget,
  type ItemWrite,
  partitionOfKey,
  type RequestContext,
  type ResponseBudget,
  type ResultHead,
} from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { type PartitionKey, parsePartitionKeyHeader, requireKey } from '../../../resource/index.ts';
import { CooperativeScheduler } from '../../../runtime/index.ts';
import { type BatchOperation, idWithin, optionsOf } from '../http/batch-body.ts';
import type { Service } from '../http/exchange.ts';
import { headOfFailure } from '../http/failure.ts';
import { decidedKeysOf, reasonToDecide } from './deciding.ts';

export type Outcome =
  | { readonly answer: ItemResult }
  /** `head` is absent if the operation reached no partition. */
  | { readonly error: DatabaseError; readonly head: ResultHead | undefined }
  /** Not tried, since an earlier operation failed. */
  | 'skipped';

/** What the operations of one request share. */
export interface Bulk {
  readonly service: Service;
  /** Whether operations run after one has failed, and the partition key of those that name none. */
  readonly headers: { readonly goesOn: boolean; readonly partitionKey: string | undefined };
  readonly scope: RequestContext & Pick<ItemWrite, 'path'>;
  readonly room: ResponseBudget;
  /** Once this holds, no further operation begins. */
  readonly isOvertaken: () => boolean;
}

type Item = string | undefined;

/** An operation, and what decides how it runs. */
interface Planned {
  readonly place: number;
  readonly operation: BatchOperation;
  readonly isSerial: boolean;
  /** Equal for all operations that may address the same item. */
  readonly item: string | undefined;
  /** Undefined if the operation must run alone. */
  readonly shared: { readonly write: BulkWrite; readonly partition: number } | undefined;
}

/** Bytes of items that are started between two chances to yield: a fraction of a millisecond of work. */
const BYTES_PER_TURN = 8_192;
/** An operation without a body costs about as much as this many bytes. */
const OPERATION_BYTES = 1_024;

const KINDS = { Create: 'create', Upsert: 'upsert', Replace: 'replace', Patch: 'patch' } as const;

/** For each operation: why one region decides it, or undefined if it is local. */
export function reasonsToDecide(
  { service, scope }: Pick<Bulk, 'service' | 'scope'>,
  operations: readonly BatchOperation[],
): (string | undefined)[] {
  const keys = decidedKeysOf(service, scope.path);
  return operations.map(({ type, ifMatch, ifNoneMatch, resourceBody: body }) => {
    if (keys === undefined || type === 'Read') return undefined;
    return reasonToDecide(
      { kind: type === 'Delete' ? 'delete' : KINDS[type], ifMatch, ifNoneMatch, body },
      keys,
    );
  });
}

/** An operation that has not begun because of `isOvertaken` has no outcome. */
export function runBulk(bulk: Bulk, operations: readonly BatchOperation[]): Promise<(Outcome | undefined)[]> {
  return bulk.headers.goesOn ? runTogether(bulk, operations) : runUntilFailure(bulk, operations);
}

/** Runs the operations concurrently, so that they share syncs. Those on the same item keep their order. */
async function runTogether(bulk: Bulk, operations: readonly BatchOperation[]): Promise<Outcome[]> {
  const planned = plan(bulk, operations);
  const waiting = new Set<string | undefined>();
  const [decided, local] = [[] as Planned[], [] as Planned[]];
  // A write waits for a decided one before it on its item. A decided write sees the local ones before it.
  for (const one of planned) {
    if (one.isSerial) waiting.add(one.item);
    (waiting.has(one.item) ? decided : local).push(one);
  }
  const outcomes: Outcome[] = [];
  const running = runGroups(bulk, local, outcomes);
  if (local.some(({ item }) => waiting.has(item))) await running;
  await Promise.all([running, decided.length > 0 && runGroups(bulk, decided, outcomes)]);
  return outcomes;
}

async function runGroups(bulk: Bulk, planned: readonly Planned[], outcomes: Outcome[]): Promise<void> {
  const [groups, items] = [new Map<number, Planned[]>(), new Set<string | undefined>()];
  for (const one of planned) {
    if (one.shared !== undefined && !items.has(one.item)) {
      const group = groups.get(one.shared.partition) ?? [];
      groups.set(one.shared.partition, group);
      group.push(one);
    }
    items.add(one.item);
  }
  await Promise.all([...groups.values()].map((group) => runShared(bulk, group, outcomes, false)));
  const rest = planned.filter(({ place }) => outcomes[place] === undefined);
  await runEachAlone(bulk, rest, outcomes);
}

/** Runs the operations in their order. Neighbouring writes to one partition share a call. */
async function runUntilFailure(bulk: Bulk, operations: readonly BatchOperation[]): Promise<Outcome[]> {
  const planned = plan(bulk, operations);
  const outcomes: Outcome[] = [];
  for (const { place, operation, isSerial } of planned) {
    if (outcomes[place] === undefined && !bulk.isOvertaken())
      await runShared(bulk, leadingGroup(planned.slice(place)), outcomes, true);
    if (outcomes[place] === undefined && bulk.isOvertaken()) return outcomes;
    const outcome = outcomes[place] ?? (await runAlone(bulk, operation, isSerial));
    outcomes[place] = outcome;
    if (outcome !== 'skipped' && 'error' in outcome) break;
  }
  return operations.map((_, place) => outcomes[place] ?? 'skipped');
}

function leadingGroup(planned: readonly Planned[]): readonly Planned[] {
  const [partition, items] = [planned[0]?.shared?.partition, new Set<string | undefined>()];
  const end = planned.findIndex(
    ({ shared, item, isSerial }, at) =>
      shared === undefined ||
      shared.partition !== partition ||
      isSerial !== planned[0]?.isSerial ||
      items.add(item).size === at,
  );
  return end < 0 ? planned : planned.slice(0, end);
}

function plan({ service, scope }: Bulk, operations: readonly BatchOperation[]): Planned[] {
  const { resources } = service.engine;
  const record = resources.containerOf(scope.path);
  const keys = operations.map((operation) => unlessInvalid(() => keyOf(operation)));
  // If any operation has no explicit partition key, only the ids are compared. `[]` depends on the container.
  const areNamed = keys.every((key) => key !== undefined && key.length > 0);
  const reasons = reasonsToDecide({ service, scope }, operations);
  const nameOf = (place: number, id: string | undefined): string | undefined =>
    areNamed && id !== undefined ? `${JSON.stringify(keys[place])}\n${id}` : id;
  let items = operations.map(({ id }, place) => nameOf(place, id));
  // A replace that changes the id addresses two items, so the operations on both keep their order.
  const newNames = operations.map(({ type, id, resourceBody }, place) => {
    const newId = type === 'Replace' ? idWithin(resourceBody) : undefined;
    return newId === undefined || newId === id ? undefined : nameOf(place, newId);
  });
  if (newNames.some((name) => name !== undefined)) items = joined(items, newNames);
  return operations.map((operation, place) => {
    const key = keys[place];
    const write =
      key && unlessInvalid(() => writeOf(operation, requireKey(record.definition.partitionKey, key)));
    return {
      place,
      operation,
      isSerial: reasons[place] !== undefined,
      item: items[place],
      shared: write && { write, partition: partitionOfKey(record, write.partitionKey).number },
    };
  });
}

/** Gives one name to all items that are linked by a name and the `others` at its place. */
function joined(names: readonly Item[], others: readonly Item[]): Item[] {
  let all = [...names, ...others];
  for (const place of names.keys()) {
    const [kept, dropped] = [all[place], all[names.length + place]];
    if (dropped !== undefined) all = all.map((name) => (name === dropped ? kept : name));
  }
  return all.slice(0, names.length);
}

/** An operation with an invalid key gets its error when it runs alone. */
function unlessInvalid<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof DatabaseError) return undefined;
    throw error;
  }
}

function writeOf(operation: BatchOperation, partitionKey: PartitionKey): BulkWrite | undefined {
  const { type, id, resourceBody: body } = operation;
  if (type === 'Read' || id === undefined) return undefined;
  if (type === 'Delete') return { kind: 'delete', partitionKey, id, ...optionsOf(operation) };
  return { kind: KINDS[type], partitionKey, id, body, ...optionsOf(operation) };
}

/** Sends writes to one partition in one call, and sets the outcomes of those that it does not defer. */
async function runShared(
  { service, scope, room }: Bulk,
  group: readonly Planned[],
  outcomes: Outcome[],
  stopsAtFailure: boolean,
): Promise<void> {
  const writes = group.flatMap(({ shared }) => shared?.write ?? []);
  const [first, second] = writes;
  if (first === undefined || second === undefined) return;
  const isSerial = group.some((one) => one.isSerial);
  try {
    const request = { partitionKey: first.partitionKey, writes, stopsAtFailure, isSerial, ...scope };
    const { results, ...head } = await service.engine.items.bulk(request);
    for (const [at, result] of results.entries()) {
      const { place, operation } = group[at] as Planned;
      if (result !== 'deferred' && !('error' in result)) {
        outcomes[place] = withinBudget(room, operation, Object.assign({}, head, result));
        continue;
      }
      if (result !== 'deferred') outcomes[place] = { error: result.error, head };
      if (stopsAtFailure) return;
    }
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    // After a timeout, each write may have had its effect, so none counts as skipped.
    const failed = stopsAtFailure && error.code !== 'RequestTimeout' ? group.slice(0, 1) : group;
    for (const { place } of failed) outcomes[place] = { error, head: headOfFailure(error) };
  }
}

/** The loop yields to the event loop, since an item with thousands of words takes milliseconds. */
async function runEachAlone(bulk: Bulk, planned: readonly Planned[], outcomes: Outcome[]): Promise<void> {
  const turn = new CooperativeScheduler(bulk.service.runtime).begin();
  const last = new Map<string, Promise<void>>();
  const runs: Promise<void>[] = [];
  let bytes = 0;
  for (const [at, { place, operation, item, isSerial }] of planned.entries()) {
    const isDue = (): boolean => outcomes[place] === undefined && !bulk.isOvertaken();
    const run = async (): Promise<void> => {
      if (isDue() && awaitsMajority(bulk, isSerial))
        await runShared(bulk, leadingRepeats(planned.slice(at)), outcomes, true);
      if (isDue()) outcomes[place] = await runAlone(bulk, operation, isSerial);
    };
    const running = (item === undefined ? undefined : last.get(item))?.then(run) ?? run();
    // Avoids an unhandled rejection while the loop yields. `Promise.all` below reports the failure.
    running.catch(() => undefined);
    if (item !== undefined) last.set(item, running);
    runs.push(running);
    bytes += OPERATION_BYTES + operation.resourceBody.length;
    if (bytes < BYTES_PER_TURN) continue;
    bytes = 0;
    await turn();
  }
  await Promise.all(runs);
}

function awaitsMajority({ service: { engine }, scope: { path } }: Bulk, isSerial: boolean): boolean {
  return needsMajority(engine.account) && (isSerial || engine.resources.containerOf(path).term !== undefined);
}

/** The next writes to the first operation's item. In one call, they wait for a majority once. */
function leadingRepeats(planned: readonly Planned[]): readonly Planned[] {
  const [first] = planned;
  const repeats = planned.filter(({ item }) => item === first?.item);
  const end = repeats.findIndex(
    ({ shared, isSerial }) =>
      shared === undefined || shared.partition !== first?.shared?.partition || isSerial !== first.isSerial,
  );
  return end < 0 ? repeats : repeats.slice(0, end);
}

/** Returns a DatabaseError as the outcome, and rejects only for an internal error. */
async function runAlone(bulk: Bulk, operation: BatchOperation, isSerial: boolean): Promise<Outcome> {
  const own = isSerial ? { ...bulk, scope: { isSerial, ...bulk.scope } } : bulk;
  try {
    return withinBudget(bulk.room, operation, await perform(own, operation));
  } catch (error) {
    if (error instanceof DatabaseError) return { error, head: headOfFailure(error) };
    throw error;
  }
}

/** @throws DatabaseError `ResponseTooLarge` for a read whose item does not fit into the response. */
function withinBudget(room: ResponseBudget, { type }: BatchOperation, answer: ItemResult): Outcome {
  if (type === 'Read') return { answer: room.forRead(answer) };
  return { answer: type === 'Patch' ? room.forPatch(answer) : answer };
}

function perform(
  { service, scope, headers }: Bulk,
  operation: BatchOperation,
): Promise<ItemResult> | ItemResult {
  const { items } = service.engine;
  const { type, id, resourceBody: body } = operation;
  const partitionKey = keyOf(operation) ?? keyOf(headers);
  if (type === 'Create' || type === 'Upsert') {
    const write: ItemWrite = { partitionKey, body, ...scope, ...optionsOf(operation) };
    return type === 'Create' ? items.create(write) : items.upsert(write);
  }
  if (id === undefined) throw new DatabaseError('BadRequest', `The ${type} operation lacks an id.`);
  const target: ItemTarget = { partitionKey, id, ...scope, ...optionsOf(operation) };
  if (type === 'Read') return items.read(target);
  if (type === 'Delete') return items.delete(target);
  return type === 'Replace' ? items.replace(target, body) : items.patch(target, body);
}

function keyOf({ partitionKey }: Pick<BatchOperation, 'partitionKey'>): PartitionKey | undefined {
  return partitionKey === undefined ? undefined : parsePartitionKeyHeader(partitionKey);
}
