import type { ByteReader, ByteWriter } from '../../base/index.ts';

/** Identifies a write that a client may send again. */
export interface RetryKey {
  readonly session: string;
  /** Increases with each command of the session. Only the session's last command can be retried. */
  readonly sequence: number;
  /** The position within the command. */
  readonly statement: number;
}

/** Part of a write's log entry, so it is durable and replicated exactly when the write is. */
export interface RetryRecord extends RetryKey {
  /** How many writes of items the statement made. */
  readonly writeCount: number;
  /** What the API needs to repeat its reply; may be empty. */
  readonly result: Uint8Array;
}

/** In an entry that holds several statements of one command: the rest of one statement's retry record. */
export type StatementRecord = Pick<RetryRecord, 'statement' | 'result'>;

export function encodeRetryRecord(writer: ByteWriter, record: RetryRecord): void {
  writer.string(record.session).uint(record.sequence).uint(record.statement);
  writer.uint(record.writeCount).bytes(record.result);
}

/** The result is a view of the reader's bytes. */
export function decodeRetryRecord(reader: ByteReader): RetryRecord {
  return {
    session: reader.string(),
    sequence: reader.uint(),
    statement: reader.uint(),
    writeCount: reader.uint(),
    result: reader.bytes(),
  };
}
