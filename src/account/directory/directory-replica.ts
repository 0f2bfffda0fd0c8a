import { isDeepStrictEqual } from 'node:util';
import { DatabaseError } from '../../errors/index.ts';
import { ENTRY_BYTES_MAX, type Log } from '../../log/index.ts';
import { AccountView } from '../account-view.ts';
import type { Command, CommandResult } from '../commands/command.ts';
import type { AccountState } from '../state.ts';
import { type AccountChange, type Edits, withChanges } from './account-change.ts';
import type { Directory } from './directory.ts';
import { DIRECTORY_PARTITION, encodeChange, encodeSnapshot, recoverState } from './directory-log.ts';

const CHANGES_PER_SNAPSHOT = 1_000;

/** The account state that a directory or a replica left in `log`; undefined if there is none. */
export async function loggedAccount(log: Log): Promise<AccountState | undefined> {
  return (await recoverState(log))?.state;
}

/** Replaces the account state in `log`. */
export async function logAccount(log: Log, state: AccountState): Promise<void> {
  const tail = log.tail(DIRECTORY_PARTITION);
  await log.append(DIRECTORY_PARTITION, tail, encodeSnapshot(state));
  await log.trim(DIRECTORY_PARTITION, tail);
}

/** Whether the owner of a replica must not restart from a state before this change. */
export type ChangeFilter = (change: AccountChange, before: AccountState, after: AccountState) => boolean;

/**
 * A durable copy of a directory, which outlives its connections to the original. It logs each change that
 * concerns its owner before showing it, so the owner never restarts with less than it has acted on.
 */
export class DirectoryReplica extends AccountView implements Directory {
  readonly closed: Promise<unknown>;
  readonly #log: Log;
  readonly #mustLog: ChangeFilter;
  #logged: AccountState;
  #source: Directory | undefined;
  #unsubscribe: (() => void) | undefined;
  #end: (reason: unknown) => void = () => undefined;
  #applied = Promise.resolve();

  /** `state` is the state in `log`. Changes that fail `mustLog` are logged with the next that passes it. */
  constructor(log: Log, state: AccountState, mustLog: ChangeFilter = () => true) {
    super(state);
    this.#mustLog = mustLog;
    this.#logged = state;
    this.#log = log;
    this.closed = new Promise((resolve) => {
      this.#end = resolve;
    });
  }

  /** Follows `source` from now on, never backwards. Missed changes are delivered as one. */
  follow(source: Directory): Promise<void> {
    this.#unsubscribe?.();
    this.#source = source;
    this.#unsubscribe = source.onChange((state, _previous, change) => this.#enqueue(state, change));
    this.#enqueue(source.state);
    return this.#applied;
  }

  async execute<C extends Command>(command: C): Promise<CommandResult<C>> {
    if (this.#source === undefined)
      throw new DatabaseError('ServiceUnavailable', 'The account directory cannot be reached.');
    try {
      return await this.#source.execute(command);
    } finally {
      await this.#applied;
    }
  }

  async close(): Promise<void> {
    this.#unsubscribe?.();
    this.#source = undefined;
    await this.#applied.catch(() => undefined);
    this.#end('the directory was closed');
  }

  #enqueue(target: AccountState, change?: AccountChange): void {
    this.#applied = this.#applied.then(() => this.#apply(target, change));
    this.#applied.catch(this.#end);
  }

  async #apply(target: AccountState, given: AccountChange | undefined): Promise<void> {
    const { revision } = target;
    if (revision <= this.state.revision) return;
    const isNext = given !== undefined && revision === this.state.revision + 1;
    const change = isNext ? given : difference(this.state, target);
    // Not `target` itself: listeners recognise unchanged parts by their identity.
    const state = withChanges({ ...this.state, revision: revision - 1 }, [change]);
    if (this.#mustLog(change, this.state, state)) {
      const entries = isNext ? this.#entriesUpTo(change) : undefined;
      if (entries === undefined) await logAccount(this.#log, state);
      else await this.#log.append(DIRECTORY_PARTITION, this.#log.tail(DIRECTORY_PARTITION), entries);
      this.#logged = state;
    }
    this.moveTo(state, change);
  }

  /**
   * The entries to append for `change`; undefined if a snapshot is due. The log needs an entry for every
   * revision, so skipped revisions get empty entries, and the last of them gets their combined change.
   */
  #entriesUpTo(change: AccountChange): Buffer[] | undefined {
    const first = this.#logged.revision + 1;
    if (change.revision - (change.revision % CHANGES_PER_SNAPSHOT) >= first) return undefined;
    const changes: AccountChange[] = [];
    for (let revision = first; revision < this.state.revision; revision++) changes.push({ revision });
    if (first < change.revision) changes.push(difference(this.#logged, this.state));
    const entries = [...changes, change].map(encodeChange);
    return entries.every(({ length }) => length <= ENTRY_BYTES_MAX) ? entries : undefined;
  }
}

function difference(from: AccountState, to: AccountState): AccountChange {
  const edits: Omit<Required<AccountChange>, 'fields' | 'atMs' | 'shards' | 'past'> = {
    revision: to.revision,
    databases: editsOf(from.databases, to.databases),
    containers: editsOf(from.containers, to.containers),
    offers: editsOf(from.offers, to.offers),
    access: editsOf(from.access ?? {}, to.access ?? {}),
    scripts: editsOf(from.scripts, to.scripts),
    ...(to.past && { past: editsOf(from.past ?? {}, to.past) }),
  };
  const names = Object.keys({ ...from, ...to }) as (keyof AccountState)[];
  const changed = names.filter((name) => !(name in edits) && !isDeepStrictEqual(from[name], to[name]));
  return { ...edits, fields: Object.fromEntries(changed.map((name) => [name, to[name]])) };
}

type Records<T> = Readonly<Record<string, T>>;

function editsOf<T extends { readonly rid: string }>(from: Records<T>, to: Records<T>): Edits<T> {
  return {
    put: Object.values(to).filter((record) => !isDeepStrictEqual(from[record.rid], record)),
    removed: Object.keys(from).filter((rid) => !Object.hasOwn(to, rid)),
  };
}
