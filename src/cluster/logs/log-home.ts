/** Where the log of a shard or of the directory lives, and how a node comes to lead it. */

import { type AccountState, DIRECTORY_PARTITION, type ShardLog } from '../../account/index.ts';
import { assert, type Settings } from '../../base/index.ts';
import type { Origin } from '../../causality/index.ts';
import {
  type BlobStore,
  createFileBlobStore,
  type FileLog,
  type Log,
  LogCandidate,
  type LogEngine,
  type LogWitness,
  ObjectEngine,
  Offloader,
  type RemoteLog,
  SealedEngine,
  StandbyLog,
  type StreamEncryption,
} from '../../log/index.ts';
import {
  checkpointFolder,
  type DiskSpace,
  type LogIdentity,
  type LogRepairOptions,
  openRegionLog,
  type RegionMedia,
} from '../../region/index.ts';
import { assumedMs } from '../../replication/index.ts';
import type { Disk, Runtime } from '../../runtime/index.ts';

/** One term as the leader of a log. Closing the log ends it. */
export interface Leadership extends Pick<RegionMedia, 'watchSpace'> {
  readonly log: Log &
    Partial<
      Pick<FileLog, 'retention' | 'scrub'> &
        Pick<RemoteLog, 'limitRecent' | 'resumeWithin' | 'isResuming' | 'isSwitching'>
    >;
  readonly blobs: BlobStore | undefined;
  /** With `--objects`. */
  readonly offloader?: Offloader | undefined;
  readonly term: number;
  /** Differs between two logs of the same name. */
  readonly identity: string;
  /** See LogCandidate.takenFrom. */
  readonly takenFrom?: string | undefined;
  holdsLease(): boolean;
}

export interface LogHome {
  /** See LogCandidate.poll. */
  poll(mayClaim?: (vacantMs: number) => boolean, witness?: LogWitness): Promise<Leadership | undefined>;
  /** The leader's address, as far as it is known. */
  leader(): string | undefined;
  /** Absent where only one node can reach the log. */
  follow?(): StandbyLog;
  /** See `Leadership.identity`; it needs no leadership. Absent for a file log. */
  identify?(): Promise<string>;
  close?(): void;
}

/**
 * Asserts that the terms which one node wins only rise: other nodes follow the leader with the highest term.
 */
export class TermHistory {
  #last: Pick<Leadership, 'term' | 'identity'> | undefined;

  begin({ term, identity }: Pick<Leadership, 'term' | 'identity'>): void {
    assert(identity !== this.#last?.identity || term > this.#last.term, 'the terms of a log only rise');
    this.#last = { term, identity };
  }
}

/** A region or a shard that is removed and added again has a new origin or `addedAt`, and so new logs. */
export function streamOf(origin: Origin, log: ShardLog): string {
  return `origin-${origin}/${nameOf(log)}`;
}

/** Whether a stream, of any region and with any prefix, is that of a shard which the account has removed. */
export function isRetiredStream({ retiredShards = [] }: AccountState, stream: string): boolean {
  return retiredShards.some((log) => stream.endsWith(`/${nameOf(log)}`));
}

function nameOf({ shard, addedAt }: ShardLog): string {
  return addedAt === undefined ? `shard-${shard}` : `shard-${shard}-${addedAt}`;
}

/** A stream in PostgreSQL or etcd, for which nodes compete. `owner` is this node's address. */
export function remoteHome(options: {
  runtime: Runtime;
  engine: LogEngine;
  owner: string;
  leaseMs: number;
  encryption?: StreamEncryption;
}): LogHome {
  const { runtime, engine: stored, leaseMs, encryption } = options;
  const sealed = encryption && new SealedEngine(runtime, stored, encryption);
  const engine = sealed ?? stored;
  const candidate = new LogCandidate({ ...options, engine, silenceMs: assumedMs(leaseMs) });
  return {
    async poll(mayClaim, witness) {
      const log = await candidate.poll(mayClaim, witness);
      if (log === undefined) return undefined;
      const { term, identity, claim } = log.position;
      const offloader = stored instanceof ObjectEngine ? new Offloader(stored, log) : undefined;
      const storedBlobs = offloader?.blobs ?? stored.blobs?.(claim);
      const blobs = storedBlobs && (sealed?.sealBlobs(storedBlobs) ?? storedBlobs);
      const { takenFrom } = candidate;
      return { log, term, identity, blobs, offloader, takenFrom, holdsLease: () => log.holdsLease() };
    },
    leader: () => candidate.leader,
    follow: () => new StandbyLog(engine),
    identify: async () => (await stored.peek()).identity,
    close: () => engine.close(),
  };
}

export interface FileHomeOptions {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly owner: string;
  readonly root: string;
  readonly settings?: Settings | undefined;
  /** Set in a data directory of `orrery start`, which itself records the logs that must exist. */
  readonly known?: LogIdentity;
  readonly repair?: LogRepairOptions;
}

/**
 * The file log below `root`. Its lock is the lease. On a full disk, its writes wait for room like its
 * region's.
 */
export function fileHome(options: FileHomeOptions): LogHome {
  const { runtime, disk, owner, root, known } = options;
  let term = 0;
  const identify = async () => {
    const found = (await disk.list(root)).find((name) => name.startsWith('identity-'));
    const identity = found ?? `identity-${runtime.uuid()}`;
    await disk.makeDirectory(`${root}/${identity}`);
    return identity;
  };
  return {
    async poll(mayClaim) {
      if (mayClaim?.(Number.POSITIVE_INFINITY) === false) return undefined;
      const identity = known === undefined ? await identify() : streamOf(known.origin, known);
      let space: DiskSpace | undefined;
      const log = await openRegionLog({ ...options, directory: `${root}/log`, space: () => space });
      const watchSpace = (watch: DiskSpace) => {
        space = watch;
      };
      const blobs = createFileBlobStore(disk, checkpointFolder(root));
      // The wall clock may step backwards.
      term = Math.max(term + 1, runtime.nowMs());
      return { log, blobs, identity, term, watchSpace, holdsLease: () => true };
    },
    leader: () => owner,
  };
}

/** A log that the node at `address` always leads. */
export function foreignHome(address: string): LogHome {
  return { poll: async () => undefined, leader: () => address };
}

/** The leader's log for a region that may reopen within the term: `close` only waits for appends. */
export function lend({ log }: Leadership): FileLog {
  let lastAppend: Promise<unknown> = Promise.resolve();
  return {
    failed: log.failed,
    tail: log.tail.bind(log),
    head: log.head.bind(log),
    read: log.read.bind(log),
    trim: log.trim.bind(log),
    compact: async () => log.compact?.(),
    hasRandomAccess: log.hasRandomAccess ?? false,
    startAt: log.startAt.bind(log),
    drop: log.drop.bind(log),
    // A region drops every log that belongs to no container.
    partitions: () => log.partitions().filter((number) => number !== DIRECTORY_PARTITION),
    atomically: log.atomically.bind(log),
    onDurable: log.onDurable.bind(log),
    append(partition, expectedTail, entries) {
      const appended = log.append(partition, expectedTail, entries);
      if (entries.length > 0) lastAppend = appended;
      return appended;
    },
    retention: () => log.retention?.() ?? { segments: 0, sizeBytes: 0, usedBytes: 0 },
    scrub: async () => log.scrub?.() ?? [],
    close: async () => void (await lastAppend.catch(() => undefined)),
  };
}
