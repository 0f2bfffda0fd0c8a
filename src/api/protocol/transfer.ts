/**
 * Moves a container's items in the form of its own API. Import, export, copy, seeds and the console's upload
 * all use it, through `POST /_statements/{api}` with `"items"`.
 */
import type { Json, JsonObject } from '../../base/index.ts';
import type { Engine } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { checkThroughput, type Throughput } from '../../resource/index.ts';
import {
  type Statement,
  StatementError,
  type StatementResult,
  StatementWriteError,
  type Transfer,
} from './protocol.ts';

/** The result of writing one row, in the form of a NoSQL bulk operation's result. */
export type RowOutcome = {
  /** 201: created. 200: replaced. 409: kept, as the request asked. */
  readonly statusCode: number;
  readonly message?: string;
  readonly retryAfterMilliseconds?: number;
  /** Equal for two rows of a container only if they name one item. Absent if the row was refused. */
  readonly key?: string;
};

/** One API's part of a transfer. Without a container, `describe` and `create` concern the database. */
export interface ItemTransfer {
  /** The request units spent so far. */
  readonly charge: number;
  /** `keyFields` identify a row. Given to `create`, the result makes an equal, empty container. */
  describe(): JsonObject;
  /** The `keyFields` and `columns` of the table that `create` would make from this schema. */
  describeSchema?(schema: string): JsonObject;
  /** Leaves what exists as it is. */
  create(definition: JsonObject, throughput: Throughput | undefined): Promise<unknown>;
  /** One page of JSON texts that `write` takes back without loss. */
  read(asCells: boolean): Promise<Omit<StatementResult, 'charge'>>;
  /** Each row is written on its own, and a repeated write is harmless. */
  write(transfer: Transfer): Promise<RowOutcome[]>;
  /**
   * Whether the client asked for a commit over several partitions to be atomic; by default it did. `result`
   * is that of the commit's retry record in base64, or empty.
   */
  isTransaction?(result: string): boolean;
}

export const CREATED: RowOutcome = { statusCode: 201 };
export const REPLACED: RowOutcome = { statusCode: 200 };
export const KEPT: RowOutcome = { statusCode: 409 };

/** Adds the key of the row's item, by which an import finds two spellings of one key. */
export function withKey(outcome: RowOutcome, partitionKey: unknown, id: string): RowOutcome {
  const isStored = outcome.statusCode < 300 || outcome.statusCode === KEPT.statusCode;
  return isStored ? { ...outcome, key: JSON.stringify([partitionKey, id]) } : outcome;
}

export async function runTransfer(
  engine: Engine,
  api: ItemTransfer,
  statement: Statement,
  transfer: Transfer,
): Promise<StatementResult> {
  const { action, definition } = transfer;
  if (action === 'read') return { ...(await api.read(transfer.asCells)), charge: api.charge };
  if (action === 'classify')
    return { rows: transfer.rows.map((result) => api.isTransaction?.(result) ?? true), charge: 0 };
  const schema = action === 'describe' ? textIn(definition, 'schema') : undefined;
  if (schema !== undefined && api.describeSchema) return { rows: [api.describeSchema(schema)], charge: 0 };
  if (action === 'describe')
    return { rows: [{ ...api.describe(), throughput: offerOf(engine, statement) }], charge: 0 };
  if (statement.isReadOnly) throw new StatementWriteError(`A read-only request cannot ${action} items.`);
  if (action === 'write') return { rows: await api.write(transfer), charge: api.charge };
  await api.create(definition, throughputIn(definition));
  return { rows: [], charge: api.charge };
}

function offerOf({ account, resources }: Engine, { database, container }: Statement): Json {
  const rid =
    container === '' ? resources.databaseRid(database) : resources.containerOf({ database, container }).rid;
  const offer = Object.values(account.offers).find(({ resourceRid }) => resourceRid === rid);
  return offer === undefined ? null : { ...offer.throughput };
}

function throughputIn({ throughput: given }: JsonObject): Throughput | undefined {
  if (given === undefined || given === null) return undefined;
  const { kind, throughput, maxThroughput } = Object(given);
  return checkThroughput(
    kind === 'autoscale'
      ? { kind, maxThroughput: Number(maxThroughput) }
      : { kind: 'manual', throughput: Number(throughput) },
  );
}

/** A text member of a definition. @throws StatementError for another type. */
export function textIn(definition: JsonObject, name: string): string | undefined {
  const value = definition[name] ?? undefined;
  if (value === undefined || typeof value === 'string') return value;
  throw new StatementError(`The definition's '${name}' must be a string.`);
}

/** A rejection handler for the creation of something that may exist. */
export function unlessExisting(error: unknown): void {
  if (!(error instanceof DatabaseError && error.code === 'Conflict')) throw error;
}

/**
 * Writes the rows side by side. An error of the class `Refusal` fails only its row. One that concerns the
 * container or the caller fails the request, after all writes have ended.
 */
export async function writeEach<T>(
  rows: readonly T[],
  Refusal: abstract new (...parts: never[]) => Error,
  write: (row: T) => Promise<RowOutcome>,
): Promise<RowOutcome[]> {
  const outcomes = await Promise.allSettled(rows.map(write));
  return outcomes.map((outcome): RowOutcome => {
    if (outcome.status === 'fulfilled') return outcome.value;
    const error: unknown = outcome.reason;
    if (error instanceof Refusal || error instanceof StatementError || error instanceof SyntaxError)
      return { statusCode: 400, message: error.message };
    if (!(error instanceof DatabaseError) || [401, 403, 404].includes(error.kind.status)) throw error;
    const { kind, message, retryAfterMs = 0 } = error;
    return {
      statusCode: kind.status === 409 ? 400 : kind.status,
      message,
      retryAfterMilliseconds: Math.ceil(retryAfterMs),
    };
  });
}
