/** Commits the authorized writes of one request, in the region that decides them. */

import { mapSteps, WORK_PER_TURN } from '../../base/index.ts';
import type { Destination, PartitionScope, Served } from '../../engine/index.ts';
import { decodeError, encodeError, type WireError } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { HttpResponse } from '../../runtime/index.ts';
import type { ApiContext } from '../protocol/index.ts';
import { idOf } from './entity.ts';
import { TableError } from './errors.ts';
import type { Exchange } from './exchange.ts';
import { pathOf, writeScope } from './tables.ts';
import {
  decide,
  namesVersion,
  readWrite,
  type Stored,
  targetOf,
  type Write,
  writeResponse,
} from './writes.ts';

type PlainWrite = Omit<Write, 'exchange'>;

/** Writes to one partition of a table. */
export interface Commit {
  readonly table: string;
  readonly writes: readonly PlainWrite[];
  readonly isTransaction: boolean;
}

interface Committed {
  readonly charge: number;
  readonly stored: readonly Stored[];
}

type Answer =
  Committed | { readonly index: number; readonly error: WireError | Pick<TableError, 'code' | 'message'> };

/** Is told the index of each write before it is decided, so that a failure can name it. */
type OnWrite = (index: number) => void;

/** Whether one region decides the writes, even if their table has no home. */
export function isSerial(
  { forwarder }: ApiContext,
  { table, writes }: Omit<Commit, 'isTransaction'>,
): boolean {
  return writes.some(namesVersion) && forwarder?.decidesConditions(pathOf(table)) === true;
}

function scopeOf(context: ApiContext, commit: Commit): PartitionScope {
  const scope = writeScope(commit.table, (commit.writes[0] as PlainWrite).key.partitionKey);
  return Object.assign(scope, { isSerial: isSerial(context, commit) });
}

export async function writeEntity(exchange: Exchange): Promise<HttpResponse> {
  const write = readWrite(exchange);
  const { request, meter } = exchange;
  const { charge, stored } = await commitWrites(exchange, {
    table: request.table,
    writes: [write],
    isTransaction: false,
  });
  meter.charge += charge;
  return writeResponse(write, stored[0]);
}

export function commitWrites(
  { context, meter }: Exchange,
  commit: Commit,
  onWrite?: OnWrite,
): Promise<Committed> {
  const { forwarder, engine } = context;
  const scope = scopeOf(context, commit);
  const noteDecided = (region: string): void => {
    if (!scope.isSerial && forwarder?.homeOf(scope.path) === undefined) return;
    meter.decidedIn = region;
    context.slowLog?.noteDecided(
      'table',
      scope.path,
      region,
      scope.isSerial ? 'a write with If-Match' : undefined,
    );
  };
  const commitOwn = (): Promise<Committed> => {
    noteDecided(engine.region);
    // An insert needs one round trip anyway, and its answer would bring the entity back.
    const messageOf = () =>
      commit.writes.every(({ kind }) => kind === 'insert') ? undefined : plain(commit);
    const finish = (answer?: Answer): Committed | Promise<Committed> =>
      answer ? committedOf(answer, onWrite) : commitHere(context, commit, scope, onWrite);
    return (
      forwarder?.offer<Answer>('table', () => scope, messageOf)?.then(finish) ?? Promise.resolve(finish())
    );
  };
  if (forwarder?.isNeeded(scope) !== true) return commitOwn();
  let decider = '';
  const onSend = ({ region }: Destination): void => {
    decider = region;
  };
  return forwarder.send<Answer>('table', scope, plain(commit), { onSend }).then((answer) => {
    if (answer === undefined) return commitOwn();
    noteDecided(decider);
    return committedOf(answer, onWrite);
  });
}

function plain(commit: Commit): Commit {
  const writes = commit.writes.map(({ kind, key, properties, ifMatch }) => ({
    kind,
    key,
    properties,
    ifMatch,
  }));
  return { ...commit, writes };
}

function committedOf(answer: Answer, onWrite: OnWrite | undefined): Committed {
  if ('stored' in answer) return answer;
  const { index, error } = answer;
  onWrite?.(index);
  throw 'details' in error ? decodeError(error) : new TableError(error.code, error.message);
}

async function commitHere(
  { engine }: ApiContext,
  commit: Commit,
  scope: PartitionScope,
  onWrite?: OnWrite,
): Promise<Committed> {
  const { table, writes, isTransaction } = commit;
  if (!isTransaction) {
    const only = writes[0] as PlainWrite;
    const result = await engine.items.modify(targetOf(table, only.key, scope.isSerial), (current) =>
      decide(only, current),
    );
    return { charge: result.charge, stored: [result] };
  }
  const { charge, value: stored } = await engine.items.transact(scope, (transaction) =>
    mapSteps([...writes.entries()], WORK_PER_TURN, ([index, write]) => {
      onWrite?.(index);
      const id = idOf(write.key.rowKey);
      return transaction.write(id, decide(write, transaction.get(id), 'transaction'));
    }),
  );
  return { charge, stored };
}

/** The side of the deciding region, or of the process that has the partition. */
export async function serveForwarded(context: ApiContext, commit: Commit): Promise<Served> {
  const scope = scopeOf(context, commit);
  let index = 0;
  let answer: Answer;
  try {
    const { charge, stored } = await commitHere(context, commit, scope, (at) => {
      index = at;
    });
    // Only the response to an insert has the entity.
    const bodyOf = (body: Buffer | undefined, at: number) =>
      commit.writes[at]?.kind === 'insert' ? body : body?.subarray(0, 0);
    answer = {
      charge,
      stored: stored.map((item, at) => item && { etag: item.etag, body: bodyOf(item.body, at) }),
    };
  } catch (error) {
    if (error instanceof TableError) answer = { index, error: { code: error.code, message: error.message } };
    else if (error instanceof DatabaseError) answer = { index, error: encodeError(error) };
    else throw error;
  }
  return { answer, places: [scope] };
}
