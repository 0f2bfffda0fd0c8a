/** Write concerns. Each serving region counts as one member, and every write is journaled. */
import { servingRegions } from '../../../account/index.ts';
import { parseSessionTokens } from '../../../causality/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { sleep } from '../../../runtime/index.ts';
import { CODES, type Doc, doc, MongoError, toNumber } from '../bson/index.ts';
import { interrupted } from '../interruption.ts';
import type { Operation, Services, WritePosition } from '../operation.ts';

const POLL_MS_MIN = 2;
const POLL_MS_MAX = 250;

export interface WriteConcern {
  /** How many regions besides this one must have the writes on disk. */
  readonly replicas: number;
  readonly timeoutMs: number;
}

/** Undefined if this region alone satisfies the command. Refuses a concern that can never be met. */
export function writeConcernOf(operation: Operation): WriteConcern | undefined {
  const concern = operation.nested('writeConcern')?.allow(['w', 'j', 'fsync', 'wtimeout']);
  if (concern === undefined) return undefined;
  concern.flag('j');
  concern.flag('fsync');
  // As in MongoDB, anything but a positive number means no timeout.
  const timeoutMs = Math.max(0, Math.trunc(toNumber(concern.value('wtimeout')))) || Infinity;
  const mode = concern.value('w');
  if (typeof mode === 'string' && mode !== 'majority')
    throw new MongoError('UnknownReplWriteConcern', `No write concern mode named '${mode}' exists`);
  const members = servingRegions(operation.services.engine.account).length;
  const needed = mode === 'majority' ? Math.floor(members / 2) + 1 : (concern.count('w') ?? 1);
  if (needed > members)
    throw new MongoError(
      'UnsatisfiableWriteConcern',
      `The write concern needs ${needed} regions, and the account has ${members}`,
    );
  return needed > 1 ? { replicas: needed - 1, timeoutMs } : undefined;
}

/** Holds the reply until enough regions have the command's writes. A timeout does not undo the writes. */
export async function onceReplicated(
  operation: Operation,
  { replicas, timeoutMs }: WriteConcern,
  running: Doc | Promise<Doc>,
): Promise<Doc> {
  const reply = await running;
  const { services, written } = operation;
  if (written.size === 0) return reply;
  const { engine, runtime } = services;
  const others = servingRegions(engine.account).filter(({ name }) => name !== engine.region);
  let missing = replicas;
  let isOver = false;
  const poll = async (region: string, position: WritePosition) => {
    for (let ms = POLL_MS_MIN; !isOver; ms = Math.min(2 * ms, POLL_MS_MAX)) {
      if (await hasReached(services, region, position)) return;
      await sleep(runtime, ms);
    }
  };
  const replicated = new Promise<void>((resolve) => {
    const cancel = runtime.after(Math.min(timeoutMs, operation.remainingMs), resolve);
    const confirm = () => {
      if (isOver || --missing > 0) return;
      cancel();
      resolve();
    };
    for (const { name } of others)
      Promise.all([...written.values()].map((one) => poll(name, one))).then(confirm, services.onFault);
  });
  const isInterrupted = await operation.interruption.race(replicated).then(
    () => false,
    () => true,
  );
  isOver = true;
  if (missing <= 0) return reply;
  const { code, codeName, message: errmsg } = interrupted();
  if (isInterrupted) return new Map(reply).set('writeConcernError', doc({ code, codeName, errmsg }));
  const error = doc({
    code: CODES.WriteConcernFailed,
    codeName: 'WriteConcernFailed',
    errmsg: 'waiting for replication timed out',
    errInfo: { wtimeout: true },
  });
  // Copy the reply: a retryable write keeps the original for its next attempt, which may meet the write
  // concern.
  return new Map(reply).set('writeConcernError', error);
}

/**
 * Whether the region `servedBy` has the write on disk. The session token of any read shows what that region
 * has on disk for the partition.
 */
export async function hasReached(
  { engine }: Services,
  servedBy: string,
  { scope: { path, partitionKey }, head }: WritePosition,
): Promise<boolean> {
  try {
    const keys = [{ partitionKey, id: '~' }];
    const read = await engine.items.readMany({ path, keys, servedBy, consistency: 'Eventual' });
    const [held, needed] = [read, head].map((one) => parseSessionTokens(one.sessionToken, [one.rangeId]));
    return held !== undefined && needed !== undefined && held.coversAll(needed);
  } catch (error) {
    if (error instanceof DatabaseError) return false;
    throw error;
  }
}
