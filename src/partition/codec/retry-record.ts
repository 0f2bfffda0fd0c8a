import { ByteReader, ByteWriter } from '../../base/index.ts';
import type { HybridTime } from '../../causality/index.ts';

/** Identifies a write that a client may send again. */
export interface RetryKey {
  readonly session: string;
  /** Increases with each command of the session. Only the session's last command can be retried. */
  readonly sequence: number;
  /** The position within the command. */
  readonly statement: number;
  /** Set if witnesses are to follow the write; see write/retry-witness.ts. Logged only with `created`. */
  readonly owesWitnesses?: true | undefined;
}

/** Begins the session of a request that has none. No session of MongoDB begins so. */
const REQUEST = '\u0002';

/** The key of a NoSQL request, which is a session of one command. */
export function requestKey(id: string): RetryKey {
  return { session: REQUEST + id, sequence: 0, statement: 0 };
}

export function isRequestSession(session: string): boolean {
  return session.startsWith(REQUEST);
}

/** Part of a write's log entry, so it is durable and replicated exactly when the write is. */
export interface RetryRecord extends RetryKey {
  /** How many writes of items the statement made. */
  readonly writeCount: number;
  /** What the API needs to repeat its reply; may be empty. */
  readonly result: Uint8Array;
  /**
   * The incarnations that the entry begins. Set from cluster version 3 on, if another region may execute the
   * statement too; all regions then track such a repeat (state/open-repeats.ts).
   */
  readonly created?: readonly number[] | undefined;
}

/** In an entry that holds several statements of one command: the rest of one statement's retry record. */
export type StatementRecord = Pick<RetryRecord, 'statement' | 'result'>;

/** A flag beside the number of created incarnations. */
const OWES_WITNESSES = 1 << 27;

export function encodeRetryRecord(writer: ByteWriter, record: RetryRecord): void {
  writer.string(record.session).uint(record.sequence).uint(record.statement);
  writer.uint(record.writeCount).bytes(record.result);
  if (record.created === undefined) return;
  writer.uint(record.created.length | (record.owesWitnesses ? OWES_WITNESSES : 0));
  for (const incarnation of record.created) writer.uint(incarnation);
}

/** The result is a view of the reader's bytes. */
export function decodeRetryRecord(reader: ByteReader, hasCreated: boolean): RetryRecord {
  const [session, sequence, statement] = [reader.string(), reader.uint(), reader.uint()];
  const [writeCount, result] = [reader.uint(), reader.bytes()];
  const head = hasCreated ? reader.uint() : 0;
  const created: number[] | undefined = hasCreated ? [] : undefined;
  for (let left = head % OWES_WITNESSES; left > 0; left--) created?.push(reader.uint());
  const owesWitnesses = head >= OWES_WITNESSES || undefined;
  return { session, sequence, statement, writeCount, result, created, owesWitnesses };
}

/** What a record without writes holds in place of a result; see write/retry-witness.ts. */
export interface Witness {
  /** The time of the attempt's write. */
  readonly time: HybridTime;
  /** Whether this partition has that write. */
  readonly isBesideWrite: boolean;
}

export function isWitness({ writeCount }: Pick<RetryRecord, 'writeCount'>): boolean {
  return writeCount === 0;
}

export function witnessRecord({ session, sequence, statement }: RetryKey, witness: Witness): RetryRecord {
  const result = new ByteWriter(16).f64(witness.time).u8(Number(witness.isBesideWrite)).finish();
  return { session, sequence, statement, writeCount: 0, result };
}

export function readWitness({ result }: RetryRecord): Witness {
  const reader = new ByteReader(result);
  return { time: reader.f64(), isBesideWrite: reader.u8() === 1 };
}
