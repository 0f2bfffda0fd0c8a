import { assert, ByteReader, ByteWriter } from '../../base/index.ts';
import { type Log, LogDamagedError, type Lsn } from '../../log/index.ts';
import type { AccountState } from '../state.ts';
import { type AccountChange, withChanges } from './account-change.ts';
import { upgraded } from './upgrade.ts';

/**
 * The format of the directory's log: a snapshot of the whole state in one or more parts, appended as one
 * group, and after it an entry for each change. All bodies are JSON.
 *
 * Layout: format, kind, then by kind
 *   change:        body
 *   snapshot part: index, count, body (a slice of the state's bytes)
 */
const FORMAT = 2;
/** The same layout, up to data format 3. */
const FORMAT_OLDEST = 1;
const KIND_CHANGE = 1;
const KIND_SNAPSHOT_PART = 2;

/** Log entries may have 16 MiB. */
const PART_BYTES_MAX = 8 * 1024 * 1024;
const READ_BYTES = 4 * 1024 * 1024;

/** The number of the directory's log; a node's data partitions have higher ones. */
export const DIRECTORY_PARTITION = 1;

export function encodeChange(change: AccountChange): Buffer {
  return frame(KIND_CHANGE, Buffer.from(JSON.stringify(change)));
}

/** `partBytes`: the most that one entry may hold of the state. */
export function encodeSnapshot(state: AccountState, partBytes = PART_BYTES_MAX): Buffer[] {
  const body = Buffer.from(JSON.stringify(state));
  const count = Math.ceil(body.length / partBytes);
  return Array.from({ length: count }, (_, index) => {
    const part = body.subarray(index * partBytes, (index + 1) * partBytes);
    return frame(KIND_SNAPSHOT_PART, part, [index, count]);
  });
}

function frame(kind: number, body: Uint8Array, numbers: readonly number[] = []): Buffer {
  const writer = new ByteWriter(body.length + 16).u8(FORMAT).u8(kind);
  for (const number of numbers) writer.uint(number);
  return writer.raw(body).finish();
}

/** The account's changes after some revision, or after `start` if the log does not reach back so far. */
export interface AccountHistory {
  readonly start?: AccountState;
  readonly changes: readonly AccountChange[];
}

/** What the directory's log has after `revision`; -1 for all. @throws as `recoverState`. */
export async function readAccountHistory(log: Log, revision: number): Promise<AccountHistory> {
  const history = (await recoverState(log))?.history;
  assert(history?.start !== undefined, 'an open directory has logged its state');
  if (revision < history.start.revision) return history;
  return { changes: history.changes.filter((change) => change.revision > revision) };
}

/** The changes among some entries of the directory's log. */
export function changesAmong(entries: readonly Uint8Array[]): AccountChange[] {
  const bodies = entries.flatMap((entry) => (entry[1] === KIND_CHANGE ? Buffer.from(entry.subarray(2)) : []));
  return bodies.map((body) => JSON.parse(body.toString()) as AccountChange);
}

/** The state that a part of a history leads to. Both may have any stored form. */
export function stateAfter(start: AccountState, changes: readonly AccountChange[]): AccountState {
  return upgraded(withChanges(upgraded(start), changes));
}

export interface RecoveredState {
  readonly history?: AccountHistory;
  readonly state: AccountState;
  /** The size of all changes since the last snapshot. */
  readonly changeBytes: number;
  readonly snapshotBytes: number;
}

/**
 * The state that the directory's log leads to; undefined when the log is empty.
 * @throws LogDamagedError when it has no whole snapshot, a gap, or was written by a newer version.
 */
export async function recoverState(log: Log): Promise<RecoveredState | undefined> {
  const recovery = new Recovery();
  const tail = log.tail(DIRECTORY_PARTITION);
  for (let next: Lsn = log.head(DIRECTORY_PARTITION); next <= tail;) {
    const entries = await log.read(DIRECTORY_PARTITION, next, READ_BYTES);
    assert(entries.length > 0, 'a log has entries up to its tail');
    for (const entry of entries) recovery.add(entry);
    next += entries.length;
  }
  return tail === 0 ? undefined : recovery.finish();
}

/**
 * Keeps the latest whole snapshot and what came after it, and parses only that: logs are trimmed by whole
 * segments, so much older entries may come first.
 */
class Recovery {
  #snapshot: Uint8Array[] = [];
  #parts: Uint8Array[] = [];
  #changes: Uint8Array[] = [];

  add(entry: Uint8Array): void {
    const reader = new ByteReader(entry);
    const format = reader.u8();
    const kind = reader.u8();
    if (
      (format !== FORMAT && format !== FORMAT_OLDEST) ||
      (kind !== KIND_CHANGE && kind !== KIND_SNAPSHOT_PART)
    ) {
      throw new LogDamagedError(`directory entry has unknown format ${format} or kind ${kind}`);
    }
    if (kind === KIND_CHANGE) {
      this.#changes.push(reader.rest());
      return;
    }
    const index = reader.uint();
    const count = reader.uint();
    if (index === 0) this.#parts = [];
    // The log may have been trimmed in the middle of an older snapshot.
    if (index !== this.#parts.length) return;
    this.#parts.push(reader.rest());
    if (this.#parts.length < count) return;
    this.#snapshot = this.#parts;
    this.#parts = [];
    this.#changes = [];
  }

  finish(): RecoveredState {
    if (this.#snapshot.length === 0) throw new LogDamagedError('the directory log has no complete snapshot');
    const body = Buffer.concat(this.#snapshot);
    const snapshot = upgraded(JSON.parse(body.toString()) as AccountState);
    const changes = this.#changes.map((bytes) => JSON.parse(bytes.toString()) as AccountChange);
    for (const [index, { revision }] of changes.entries()) {
      if (revision === snapshot.revision + 1 + index) continue;
      throw new LogDamagedError(`the directory log lacks the entries before revision ${revision}`);
    }
    const changeBytes = this.#changes.reduce((sum, bytes) => sum + bytes.length, 0);
    const state = stateAfter(snapshot, changes);
    return { state, history: { start: snapshot, changes }, changeBytes, snapshotBytes: body.length };
  }
}
