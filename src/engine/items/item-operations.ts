/**
 * Point operations on items. Each resolves its container and partition, and waits for its session token. A
 * write then gives the partition a decision, which the partition runs atomically against its newest state.
 */

import { demandWriteRole, findRegion, type PartitionRecord } from '../../account/index.ts';
import { asBuffer } from '../../base/index.ts';
import type { Dot, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  epkOf,
  etagOf,
  type HeldItem,
  idIn,
  itemKey,
  type PartitionReader,
  type PartitionWriter,
  type RetryKey,
  registerOf,
} from '../../partition/index.ts';
import {
  effectivePartitionKey,
  formatBirth,
  matchPartitionKey,
  type Patch,
  parsePatch,
  type ReadItem,
} from '../../resource/index.ts';
import {
  type ContainerHandle,
  effectiveKeyOf,
  partitionFor,
  refuseIndexWrite,
} from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { isGone, throughSplits } from '../catalog/region-partitions.ts';
import {
  checkConsistency,
  checkIntendedContainer,
  headOf,
  sessionDemand,
} from '../consistency/request-gate.ts';
import {
  awaitSession,
  type SessionOutcome,
  type SessionWait,
  type SessionWaitOptions,
} from '../consistency/session-wait.ts';
import type {
  IndexingChoice,
  ItemResult,
  ItemTarget,
  ItemWrite,
  Preconditions,
  RequestContext,
} from '../messages.ts';
import { LOOKUP_CHARGE, readCharge, refusalCharge } from '../requests/charge.ts';
import { ResultError } from '../requests/result-error.ts';
import { YieldingWrites } from '../writes/yielding-writes.ts';
import { withinTimeout } from './backpressure-wait.ts';
import { type Prepared, renameOf } from './batch-operation.ts';
import { runAlone } from './item-batch.ts';
import { commitOnce, type DecideIn, type Repeatable } from './item-commit.ts';
import {
  decideCreate,
  decideDelete,
  decideReplace,
  decideUpsert,
  type ItemLocation,
  idOf,
  parseJson,
  readFor,
  readOwn,
  requireVisible,
} from './item-decision.ts';
import { isByRid, keyByRid } from './item-rid.ts';
import { PatchDecision } from './patch-decision.ts';
import { type WriteFacts, writeCharge } from './write-charge.ts';

export interface ItemOperationsOptions extends SessionWaitOptions {
  readonly containers: Containers;
  /** How long a write waits while the store lags too far behind, in milliseconds. */
  readonly backpressureTimeoutMs: number;
  /** Upper bound of every operation, in milliseconds. */
  readonly operationTimeoutMs: number;
  /** Resolves when the store has room for more writes; undefined when it has. */
  readonly backpressure: () => Promise<void> | undefined;
  /** `admit` resolves when the partition may take a write; undefined when it may now. */
  readonly pacer?:
    | {
        isPacing(partition: number): boolean;
        admit(partition: number, requestedAtMs?: number): Promise<void> | undefined;
      }
    | undefined;
}

const NOT_THERE = 'Entity with the specified id does not exist in the system.';

export class ItemOperations {
  readonly #options: ItemOperationsOptions;
  readonly yieldingWrites: YieldingWrites;

  constructor(options: ItemOperationsOptions) {
    this.#options = options;
    this.yieldingWrites = new YieldingWrites(options);
  }

  // --- reads -------------------------------------------------------------------------------------------

  /**
   * Synchronous if the item is in memory and there is nothing to wait for, so the hottest path makes no
   * promise.
   */
  read(target: ItemTarget): ItemResult | Promise<ItemResult> {
    const { handle, record, key } = this.#locate(target);
    const partition = this.#options.containers.partition(handle, record);
    if (!(partition instanceof Promise)) return this.#readFrom({ handle, record, partition, key }, target);
    return partition.then((opened) => this.#readFrom({ handle, record, partition: opened, key }, target));
  }

  #readFrom(place: ItemLocation, target: ItemTarget): ItemResult | Promise<ItemResult> {
    const demand = sessionDemand(place.record, target);
    if (demand !== undefined && !place.partition.vector.coversAll(demand)) {
      const dated = this.#dated(target);
      return this.#readLater(place, dated, demand).catch((error: unknown) => {
        if (!isGone(error)) throw error;
        return this.read(dated);
      });
    }
    if (!isByRid(place.handle, target)) return this.#readHere(place, target);
    return this.findByRid(place).then((found) => this.#readHere(found, target));
  }

  #readHere(place: ItemLocation, target: ItemTarget): ItemResult | Promise<ItemResult> {
    const item = place.partition.lookup(place.key);
    const settled = place.partition.settled(item?.lsn ?? 0);
    if (settled === undefined) return this.#readAnswer(place, target, item);
    return settled.then(() => this.#readAnswer(place, target, item));
  }

  async #readLater(place: ItemLocation, request: ItemTarget, demand: VersionVector): Promise<ItemResult> {
    const { handle, record, partition } = place;
    const outcome = await this.reach({ partition, demand, request, call: { kind: 'read', request } });
    if (outcome === false) throw this.sessionNotAvailable(place);
    if (outcome !== true) return outcome as ItemResult;
    this.#options.containers.requireOpen(handle, record, partition);
    return this.#readFrom(place, request);
  }

  /** Fixes the start of a request's deadline, so that a wait that restarts after a split keeps it. */
  #dated<R extends RequestContext>(request: R): R {
    const requestedAtMs = request.requestedAtMs ?? this.#options.runtime.monotonicMs();
    return Object.assign({ requestedAtMs }, request, { requestedAtMs });
  }

  /** Waits for a session token's demand: see `awaitSession`. */
  reach(wait: SessionWait): Promise<SessionOutcome> {
    return awaitSession(this.#options, wait);
  }

  /** The refusal (404/1002) of a request whose session token no region could serve in time. */
  sessionNotAvailable(
    place: Pick<ItemLocation, 'handle' | 'record'> & { readonly partition: PartitionReader },
  ): ResultError {
    const { directory } = this.#options;
    return new ResultError(
      'ReadSessionNotAvailable',
      'The read session is not available for the input session token.',
      headOf(directory.state, place.handle, place.record, place.partition, LOOKUP_CHARGE),
    );
  }

  #readAnswer(place: ItemLocation, target: ItemTarget, item: HeldItem | undefined): ItemResult {
    const { state } = this.#options.directory;
    const visible = place.partition.shown(item);
    if (visible === undefined) {
      throw new ResultError(
        'NotFound',
        NOT_THERE,
        headOf(state, place.handle, place.record, place.partition, LOOKUP_CHARGE, restsOn(place, item)),
      );
    }
    const etag = etagOf(visible);
    const isUnchanged =
      target.ifNoneMatch !== undefined && (target.ifNoneMatch === etag || target.ifNoneMatch === '*');
    const charge = isUnchanged ? LOOKUP_CHARGE : readCharge(visible.body.length);
    const basedOn = restsOn(place, item);
    const head = headOf(state, place.handle, place.record, place.partition, charge, basedOn);
    const body = isUnchanged ? undefined : asBuffer(visible.body);
    const itemLsn = item?.lsn || storedLsn(place, visible.dot);
    return { status: isUnchanged ? 304 : 200, etag, body, itemLsn, ...head };
  }

  // --- writes ------------------------------------------------------------------------------------------

  create(write: ItemWrite): Promise<ItemResult> {
    const { birthName } = write;
    if (birthName === undefined)
      return this.#writeBody(write, (handle, item) => decideCreate(handle, item, write));
    const { directory, region } = this.#options;
    return this.#writeBody(write, (handle) => (visible, partition, key) => {
      const held = partition.lookup(key);
      const birth = formatBirth(
        findRegion(directory.state, region)?.origin ?? 0,
        [...partition.applied.vector.entries()],
        held === undefined ? [] : registerOf(held.state).tombstones.map(({ incarnation }) => incarnation),
      );
      const members = write.body.subarray(0, write.body.lastIndexOf('}'));
      const body = Buffer.concat([members, Buffer.from(`,${JSON.stringify(birthName)}:"${birth}"}`)]);
      return decideCreate(handle, readFor(handle, body), write)(visible);
    });
  }

  upsert(write: ItemWrite): Promise<ItemResult> {
    return this.#writeBody(write, (handle, item) => decideUpsert(handle, item, write));
  }

  async replace(target: ItemTarget, body: Buffer): Promise<ItemResult> {
    const { handle, record, key } = this.#locate(target);
    const place = await this.#openTarget(handle, record, key, target);
    let item: ReadItem;
    try {
      item = readOwn(handle, target.partitionKey ?? [], body);
    } catch (error) {
      if (!(error instanceof DatabaseError) || error.kind.status !== 400) throw error;
      // The hosted service reports a missing item before a faulty body.
      return this.#commit(place, (visible) => {
        requireVisible(visible);
        throw error;
      });
    }
    const id = idIn(place.key);
    // A replace that changes the id deletes the old item and creates the new one.
    if (idOf(item.members) !== id)
      return this.#transact(place, target, renameOf(handle, id, item, target), body);
    return this.#commit(place, decideReplace(handle, item, target), { requestId: target.requestId, body });
  }

  async patch(target: ItemTarget, body: Buffer): Promise<ItemResult> {
    const { handle, record, key } = this.#locate(target);
    const patch = parsePatch(parseJson(body), handle.keyPaths);
    const place = await this.#openTarget(handle, record, key, target);
    const decision = this.decidePatch(handle, patch, target);
    const { decide } = decision;
    const { partition } = place;
    if (!partition.isEnded && decision.isShort(partition.lookup(place.key)?.visible))
      return this.#commit(place, decide, target);
    return this.#transact(place, target, { kind: 'write', id: idIn(place.key), decide, patch: decision });
  }

  decidePatch(handle: ContainerHandle, patch: Patch, target: Preconditions & IndexingChoice): PatchDecision {
    return new PatchDecision(handle, patch, target, this.#options.runtime);
  }

  async delete(target: ItemTarget): Promise<ItemResult> {
    const { handle, record, key } = this.#locate(target);
    const place = await this.#openTarget(handle, record, key, target);
    return this.#commit(place, decideDelete(target), target);
  }

  /** Deletes one item by its key, whatever its version; for deleting whole logical partitions. */
  async deleteByKey({ handle, record, decision }: ItemLocation, key: string): Promise<void> {
    const place = await this.openForWrite(handle, record, key, { decision });
    await this.#commit(place, decideDelete({})).catch((error: unknown) => {
      // Another request deleted the item first.
      if (!(error instanceof DatabaseError && error.code === 'NotFound')) throw error;
    });
  }

  /** Not an async function: usually there is nothing to wait for, and an await costs time and memory. */
  #writeBody(
    write: ItemWrite,
    decide: (handle: ContainerHandle, item: ReadItem) => DecideIn,
  ): Promise<ItemResult> {
    try {
      const handle = this.owner(write.path, write);
      const item = readFor(handle, write.body);
      const definition = handle.record.definition.partitionKey;
      const key = matchPartitionKey(definition, { named: write.partitionKey, item: item.members });
      const epk = effectivePartitionKey(definition, key);
      const record = partitionFor(handle, epk);
      const opened = this.openForWrite(handle, record, itemKey(epk, idOf(item.members)), write);
      const decision = decide(handle, item);
      if (opened instanceof Promise) return opened.then((place) => this.#commit(place, decision, write));
      return this.#commit(opened, decision, write);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async #commit(place: ItemLocation, decide: DecideIn, request?: Repeatable): Promise<ItemResult> {
    const { handle, record, partition } = place;
    let old: Parameters<DecideIn>[0];
    let facts: WriteFacts = {};
    let status: ItemResult['status'] = 200;
    try {
      this.#options.containers.requireOpen(handle, record, partition);
      if (request?.requestId !== undefined) {
        const { charge, ...reply } = await commitOnce(place, decide, request.requestId, request.body);
        const head = headOf(this.#options.directory.state, handle, record, partition, charge);
        return { status: reply.status, etag: reply.etag, body: reply.body, ...head };
      }
      const intentOf = (visible: typeof old) => {
        old = visible;
        const decision = decide(visible, partition, place.key);
        status = decision.status;
        facts = decision;
        return decision.intent;
      };
      const outcome = await partition.write(place.key, intentOf, place.decision);
      const { put } = outcome;
      const charge = writeCharge(handle, old, put, facts);
      const head = headOf(this.#options.directory.state, handle, record, partition, charge);
      return { status, etag: put && etagOf(put), body: put && asBuffer(put.body), ...head };
    } catch (error) {
      // The partition was split, and nothing was written.
      if (isGone(error)) return this.#commit(await this.#follow(place), decide, request);
      throw ResultError.withHead(
        error,
        headOf(this.#options.directory.state, handle, record, partition, refusalCharge(error)),
      );
    }
  }

  #transact(
    place: ItemLocation,
    target: ItemTarget,
    operation: Prepared,
    sent?: Buffer,
  ): Promise<ItemResult> {
    return runAlone(this.yieldingWrites, place, target, operation, sent).catch(async (error: unknown) => {
      if (!isGone(error)) throw error;
      return this.#transact(await this.#follow(place), target, operation, sent);
    });
  }

  /** The item's new location after its partition was split. */
  async #follow({
    handle,
    key,
    decision,
  }: Omit<ItemLocation, 'partition' | 'record'>): Promise<ItemLocation> {
    const { containers } = this.#options;
    return throughSplits(async () => {
      const present = containers.present(handle);
      const record = partitionFor(present, epkOf(key));
      return {
        handle: present,
        record,
        partition: await containers.partition(present, record),
        key,
        decision,
      };
    });
  }

  // --- locating items ----------------------------------------------------------------------------------

  /** Resolves a request's container, after `checkConsistency` and `checkIntendedContainer`. */
  owner(path: ItemTarget['path'], context: RequestContext): ContainerHandle {
    const handle = this.#options.containers.owner(path);
    checkConsistency(this.#options.directory.state, context.consistency);
    checkIntendedContainer(handle, context);
    return handle;
  }

  #locate(target: ItemTarget): { handle: ContainerHandle; record: PartitionRecord; key: string } {
    const handle = this.owner(target.path, target);
    const epk = effectiveKeyOf(handle, target.partitionKey);
    return { handle, record: partitionFor(handle, epk), key: itemKey(epk, target.id) };
  }

  #openTarget(
    handle: ContainerHandle,
    record: PartitionRecord,
    key: string,
    target: ItemTarget,
  ): ItemLocation | Promise<ItemLocation> {
    const opened = this.openForWrite(handle, record, key, target);
    if (!isByRid(handle, target)) return opened;
    return Promise.resolve(opened).then((place) => this.findByRid(place));
  }

  /**
   * The location of the item whose rid `place` holds instead of an id. Call it after the wait for the session
   * token: until then the partition may not know the rid.
   * @throws DatabaseError `NotFound`
   */
  async findByRid(place: ItemLocation): Promise<ItemLocation> {
    const { containers, directory } = this.#options;
    const { handle, record, partition } = place;
    try {
      containers.requireOpen(handle, record, partition);
    } catch (error) {
      if (!isGone(error)) throw error;
      return this.findByRid(await this.#follow(place));
    }
    const key = keyByRid({ handle, partition, epk: epkOf(place.key) }, idIn(place.key));
    if (key !== undefined) return { ...place, key };
    // Any in-flight write may have deleted the item, and a crash could still undo it. So wait for all of
    // them.
    await partition.settled(partition.applied.lsn);
    const head = headOf(directory.state, handle, record, partition, LOOKUP_CHARGE);
    throw new ResultError('NotFound', NOT_THERE, head);
  }

  /**
   * Checks the write role, and waits for the partition, the session token and backpressure. Synchronous if
   * there is nothing to wait for.
   */
  openForWrite(
    handle: ContainerHandle,
    record: PartitionRecord,
    key: string,
    context: RequestContext,
    isModelWrite = false,
  ): ItemLocation | Promise<ItemLocation> {
    if (!isModelWrite) refusePlainWrite(handle);
    const { directory, region, containers, backpressure, pacer } = this.#options;
    demandWriteRole(directory.state, region);
    const partition = containers.partition(handle, record);
    // In a single-write account the write region has everything by definition.
    const demand = directory.state.multipleWriteRegions ? sessionDemand(record, context) : undefined;
    const isAtHand = !(partition instanceof Promise) && demand === undefined && backpressure() === undefined;
    if (isAtHand && pacer?.isPacing(record.number) !== true)
      return { handle, record, partition, key, decision: context.decision };
    return this.#waitForWrite({ handle, record, key }, partition, demand, context);
  }

  /**
   * Like `openForWrite`, for a batch or script on a logical partition. These also read, so they check the
   * session token even with a single write region: the token's writes may have been lost with that region's
   * disk.
   */
  openForTransaction(
    handle: ContainerHandle,
    record: PartitionRecord,
    epk: string,
    context: RequestContext,
    isModelWrite = false,
  ): Promise<ItemLocation> {
    if (!isModelWrite) refusePlainWrite(handle);
    const { directory, region, containers } = this.#options;
    demandWriteRole(directory.state, region);
    const partition = containers.partition(handle, record);
    return this.#waitForWrite(
      { handle, record, key: itemKey(epk, '') },
      partition,
      sessionDemand(record, context),
      context,
    );
  }

  async #waitForWrite(
    where: Omit<ItemLocation, 'partition'>,
    opening: PartitionWriter | Promise<PartitionWriter>,
    demand: VersionVector | undefined,
    context: RequestContext & { readonly retry?: RetryKey | undefined },
  ): Promise<ItemLocation> {
    const { runtime, backpressure, backpressureTimeoutMs, pacer } = this.#options;
    const { handle, record, key } = where;
    let place: ItemLocation = { handle, record, key, partition: await opening, decision: context.decision };
    if (demand !== undefined) {
      const request = this.#dated(context);
      const reach = () => this.reach({ partition: place.partition, demand, request });
      const isReached = await reach().catch(async (error: unknown) => {
        if (!isGone(error)) throw error;
        place = await this.#follow(place);
        return reach();
      });
      if (!isReached) throw this.sessionNotAvailable(place);
    }
    const paced = pacer?.admit(place.record.number, context.requestedAtMs);
    if (paced !== undefined) await paced;
    const waiting = backpressure();
    // The retry of a write that has taken effect writes nothing, and a refusal would deny that effect.
    if (waiting !== undefined && !(context.retry && place.partition.retries.find(context.retry)))
      await withinTimeout(runtime, waiting, backpressureTimeoutMs);
    if (place.partition.applied.isUnfinished) await place.partition.applied.unfinished;
    return place;
  }
}

/** The store keeps no LSNs. This is exact where one region writes, and otherwise an upper bound. */
function storedLsn({ partition }: ItemLocation, dot: Dot): number {
  return partition.durable.positions.stretchOf(dot, { lsn: partition.durable.lsn, vector: partition.vector })
    .last;
}

/** The LSN that a read depends on. An item from the store has no LSN, but is no newer than the last flush. */
function restsOn({ partition }: ItemLocation, item: HeldItem | undefined): number {
  return item === undefined || item.lsn === 0 ? partition.stored.position.lsn : item.lsn;
}

/** Only `modify` and `transact` may write an index's rows, or a table's, which need the cells' timestamps. */
function refusePlainWrite(handle: ContainerHandle): void {
  refuseIndexWrite(handle);
  if (handle.record.definition.model?.mergeRule === 'cells')
    throw new DatabaseError('BadRequest', 'This container is a Cassandra table. Write to it with CQL.');
}
