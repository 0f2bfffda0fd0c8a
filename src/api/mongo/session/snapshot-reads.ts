/** The read concern `snapshot` outside transactions. A session names its snapshot by `atClusterTime`. */
import { findRegion } from '../../../account/index.ts';
import { refusesStrictly } from '../../protocol/index.ts';
import { type Doc, isDoc, MongoError, Timestamp } from '../bson/index.ts';
import type { Command, Operation } from '../operation.ts';
import { regionOf, timestampAfter } from './cluster-time.ts';
import { Snapshot } from './snapshot.ts';

/** MongoDB's default `minSnapshotHistoryWindowInSeconds`. */
const LIFETIME_MS = 300_000;
const SNAPSHOTS_MAX = 10_000;
const COMMANDS = ['find', 'aggregate', 'distinct'];
/** Drivers send the session's read concern with these too. The cursor already has its snapshot. */
const CURSOR_COMMANDS = ['getMore', 'killCursors'];

export class SnapshotReads {
  /** Oldest first. */
  readonly #open = new Map<string, { readonly snapshot: Snapshot; readonly startedMs: number }>();
  #last: Timestamp | undefined;

  async run(operation: Operation, command: Command): Promise<Doc> {
    const { name, services } = operation;
    if (refusesStrictly(services, 'mongo', 'The read concern snapshot outside a transaction'))
      throw new MongoError('InvalidOptions', 'The read concern snapshot is supported only in transactions');
    if (CURSOR_COMMANDS.includes(name)) return command.run(operation);
    if (!COMMANDS.includes(name))
      throw new MongoError('InvalidOptions', `Command ${name} does not support the read concern snapshot`);
    const given = operation.document('readConcern')?.get('atClusterTime');
    const time = given instanceof Timestamp ? given : this.#begin(operation);
    await this.#snapshotAt(operation, time).enter(operation);
    const reply = await command.run(operation);
    const cursor = reply.get('cursor');
    (isDoc(cursor) ? cursor : reply).set('atClusterTime', time);
    return reply;
  }

  expire(nowMs: number): void {
    for (const [id, { snapshot, startedMs }] of this.#open) {
      if (nowMs - startedMs <= LIFETIME_MS && this.#open.size < SNAPSHOTS_MAX) return;
      snapshot.end();
      this.#open.delete(id);
    }
  }

  #begin({ services, startedMs }: Operation): Timestamp {
    const { account, region } = services.engine;
    const time = timestampAfter(this.#last, startedMs, findRegion(account, region)?.origin ?? 0);
    const id = idOf(time);
    this.#last = time;
    this.expire(startedMs);
    this.#open.set(id, {
      snapshot: new Snapshot(services, { id, lifetimeMs: LIFETIME_MS, isExact: true, lost }),
      startedMs,
    });
    return time;
  }

  #snapshotAt({ services }: Operation, time: Timestamp): Snapshot {
    const id = idOf(time);
    const known = this.#open.get(id)?.snapshot;
    if (known !== undefined) return known;
    const { account, region } = services.engine;
    const servedBy = regionOf(account, time) ?? region;
    if (servedBy === region) throw lost();
    return new Snapshot(services, { id, lifetimeMs: LIFETIME_MS, isExact: true, lost, servedBy });
  }
}

function idOf({ t, i }: Timestamp): string {
  return `at ${t}.${i}`;
}

function lost(): MongoError {
  return new MongoError(
    'SnapshotTooOld',
    'No snapshot is kept for this atClusterTime. Start a new snapshot session.',
  );
}
