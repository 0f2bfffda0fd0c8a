/** Tells the engine which commands one region decides, and confirms those that write nothing. */
import { writeRegions } from '../../../account/index.ts';
import type { ContainerPath } from '../../../engine/index.ts';
import { scanPages } from '../../protocol/index.ts';
import { type Doc, MongoError } from '../bson/index.ts';
import { writtenPath } from '../catalog/written-path.ts';
import type { Operation, Services } from '../operation.ts';
import { reasonToDecide, TRANSACTION } from './deciding.ts';
import { majorityContextOf, replicationTimeout } from './write-concern.ts';

const NOTHING = { kind: 'or', terms: [] } as const;

/** Why one region decides a command that writes to `path`, outside a transaction. Undefined if none does. */
export function reasonIn(
  { forwarder, catalog }: Services,
  command: Doc,
  path: ContainerPath,
): string | undefined {
  if (forwarder?.mayDecide !== true) return undefined;
  const reason = reasonToDecide(command, catalog.findAny(path));
  return reason !== undefined && forwarder.decidesConditions(path) ? reason : undefined;
}

/** Sets `Operation.decided` for a command outside a transaction. */
export function markIfDecided(operation: Operation): void {
  const { services, body } = operation;
  const path = services.forwarder?.mayDecide && !body.has('autocommit') ? writtenPath(body) : undefined;
  if (path === undefined) return;
  const reason = reasonIn(services, body, path);
  // Without a reason, the command is decided only if the collection has a home.
  if (reason === undefined && services.forwarder?.homeOf(path) === undefined) return;
  const context = { ...majorityContextOf(operation), ...(reason !== undefined && { isSerial: true }) };
  operation.decided = { path, reason, context, region: operation.services.engine.region };
}

/**
 * A commit waits for a majority also with `w: 1`. A driver repeats it with `w: majority`, so a successor
 * could not tell that the first attempt may still merge, and the transaction could run twice.
 */
export function markCommitDecided(operation: Operation, path: ContainerPath, isSerial: boolean): void {
  const context = { ...majorityContextOf(operation), awaitsMajority: true, isSerial };
  const reason = isSerial ? TRANSACTION : undefined;
  operation.decided = { path, reason, context, region: operation.services.engine.region };
}

/**
 * Adds a write concern error if no majority has confirmed the command by its `wtimeout`. As in MongoDB, the
 * result then tells what this region has done, and may be rolled back.
 */
export async function onceConfirmed(operation: Operation, running: Doc | Promise<Doc>): Promise<Doc> {
  const reply = await running;
  const confirming = operation.isUnconfirmed ? undefined : confirmSearch(operation);
  if (confirming !== undefined && !(await endsInTime(operation, confirming))) operation.isUnconfirmed = true;
  return operation.isUnconfirmed ? new Map(reply).set('writeConcernError', replicationTimeout()) : reply;
}

/**
 * A search without a match sends the engine no write, and so has waited for no other region. Its region may
 * have been deposed, or may have shown a write that a majority still lacks. A serial read rules out both.
 */
function confirmSearch(operation: Operation): Promise<void> | undefined {
  const { decided, written, work, services } = operation;
  const { engine, forwarder } = services;
  if (decided === undefined || decided.context.awaitsMajority === false || written.size > 0) return undefined;
  const { path } = decided;
  const hasSearched = work.queries.length > 0 && services.catalog.find(path) !== undefined;
  if (!hasSearched || writeRegions(engine.account).length < 3) return undefined;
  const read = async (): Promise<void> => {
    for await (const _ of scanPages(engine.items, { path, filter: NOTHING, isSerial: true }))
      await operation.pause();
    if (forwarder?.isNeeded({ path, isSerial: true }))
      throw new MongoError('HostUnreachable', 'The region that decides the write has changed');
  };
  return read();
}

/** False if `wtimeout` expires first. */
function endsInTime({ decided, services }: Operation, waiting: Promise<void>): Promise<boolean> {
  const timeoutMs = decided?.context.majorityTimeoutMs;
  return new Promise((resolve, reject) => {
    const cancel =
      timeoutMs === undefined ? undefined : services.runtime.after(timeoutMs, () => resolve(false));
    void waiting.then(() => resolve(true), reject).then(cancel);
  });
}
