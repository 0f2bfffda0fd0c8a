/**
 * A *draft* is one run of a write's body outside its shard, as data: what it has read, and its changes. The
 * body runs on assumptions, at first that no item exists and no write fails. The shard replays the draft's
 * steps in one transaction, and commits only if every assumption holds. Otherwise it corrects them.
 *
 * A draft of several logical partitions prefixes each id with the index of its part: item `a` of the second
 * part is `1 a`.
 */
import { createHash } from 'node:crypto';
import { forEachSteps, mapSteps, type Steps } from '../../base/index.ts';
import { DatabaseError, findCause } from '../../errors/index.ts';
import type { Change, Item, ItemTransaction, PartitionScope, Retried } from '../model-operations.ts';
import { Uncommitted } from '../requests/uncommitted.ts';
import { decodeError, encodeError, type WireError } from '../requests/wire-error.ts';
import type { JointScope } from '../transaction-operations.ts';

export type WriteScope = PartitionScope | JointScope;

/** The work of looking up and writing a typical item. */
export const WRITE_WORK = 8_192;

/** A read, or with `change` a write. `assumed` is the fingerprint of its outcome. */
interface Step {
  readonly id: string;
  readonly change?: Change;
  readonly assumed: string;
}

/** What travels of a draft. If the body threw, the shard only checks its assumptions. */
export interface Attempt {
  readonly steps: readonly Step[];
  readonly isAborted: boolean;
  /** How long the shard took to answer the write's previous draft, if it had one. */
  readonly previousMs?: number | undefined;
}

export interface StepOutcome {
  readonly item?: Item | undefined;
  readonly error?: WireError;
}

/** The outcomes that a draft assumes, by the key of a step. */
export type Assumptions = Map<string, StepOutcome>;

/** A committed draft. `written` has the stored items, by the index of their steps. */
export interface Replayed extends Retried {
  readonly written: ReadonlyMap<number, Item | undefined>;
}

/** The outcome of a replay, as it travels between processes. */
export interface Verdict extends Partial<Pick<Replayed, 'written'>> {
  /** Present if the draft was committed. */
  readonly head?: Retried;
  /** By the index of a step. */
  readonly corrections: ReadonlyMap<number, StepOutcome>;
}

/** Stands for a body's own error in the engine, where it may reveal stored data as any refusal does. */
export const REFUSED = new DatabaseError('BadRequest', 'The body of the write has refused it.');

export const isRefused = (error: unknown): boolean =>
  error instanceof DatabaseError && error.message === REFUSED.message;

class Corrected extends Uncommitted {
  readonly corrections: Verdict['corrections'];

  constructor(corrections: Verdict['corrections']) {
    super('corrected');
    this.corrections = corrections;
  }
}

/** Rejects only with an error that the client should get. */
export function verdictOf(replaying: Promise<Replayed>): Promise<Verdict> {
  return replaying.then(
    ({ written, ...head }) => ({ head, written, corrections: new Map() }),
    (error: unknown) => {
      const corrections = isRefused(error) ? new Map() : findCause(error, Corrected)?.corrections;
      if (corrections === undefined) throw error;
      return { corrections };
    },
  );
}

/** The inverse of `verdictOf`. */
export function replayedOf({ head, written = new Map(), corrections }: Verdict): Replayed {
  if (head !== undefined) return { written, ...head };
  throw corrections.size > 0 ? new Corrected(corrections) : REFUSED;
}

/** The items that an attempt carries. */
export const bodiesOf = ({ steps }: Attempt): (Buffer | undefined)[] =>
  steps.map(({ change }) => (change?.kind === 'put' ? change.body : undefined));

export const joinId = (scope: WriteScope, part: number, id: string): string =>
  'others' in scope ? `${part} ${id}` : id;

export const splitId = (scope: WriteScope, id: string): readonly [part: number, id: string] =>
  'others' in scope ? [Number.parseInt(id, 10), id.slice(id.indexOf(' ') + 1)] : [0, id];

/** The key of the step that reads an item. */
export const readKey = (id: string): string => `read ${id}`;

/** Part of the messages between nodes, which may run different releases. */
function fingerprint({ item, error }: StepOutcome): string {
  if (error !== undefined) return JSON.stringify([error.code, error.message, error.unique]);
  return item === undefined ? '' : createHash('sha256').update(item.etag).update(item.body).digest('base64');
}

/** The shard's side: repeats the steps of an attempt in `parts`, and fills `written`. */
export function* replaySteps(
  scope: WriteScope,
  { steps, isAborted }: Attempt,
  parts: readonly ItemTransaction[],
  written: Map<number, Item | undefined>,
): Steps<void> {
  const corrections = new Map<number, StepOutcome>();
  const changed = new Set<string>();
  yield* forEachSteps(steps.entries(), WRITE_WORK, ([index, { id, change, assumed }]) => {
    // The write before this read was assumed to fail, so the attempt is already wrong.
    if (change === undefined && changed.has(id)) return;
    const [part, own] = splitId(scope, id);
    const transaction = parts[part] as ItemTransaction;
    let outcome: StepOutcome = {};
    try {
      if (change === undefined) outcome = { item: transaction.get(own) };
      else {
        written.set(index, transaction.write(own, change));
        changed.add(id);
      }
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      outcome = { error: encodeError(error) };
    }
    if (fingerprint(outcome) !== assumed) corrections.set(index, outcome);
  });
  if (corrections.size > 0) throw new Corrected(corrections);
  if (isAborted) throw REFUSED;
}

interface Recorded extends Omit<Step, 'assumed'> {
  readonly key: string;
  readonly outcome: StepOutcome;
  /** The item that the body has got for a put. */
  readonly put: Item | undefined;
}

/** The caller's side: records one run of a body. */
export class Draft {
  /** What the body gets, one for each logical partition. */
  readonly parts: readonly ItemTransaction[];
  readonly #known: Assumptions;
  readonly #steps: Recorded[] = [];
  readonly #visible = new Map<string, Item | undefined>();
  readonly #writeCounts = new Map<string, number>();

  constructor(scope: WriteScope, known: Assumptions) {
    this.#known = known;
    this.parts = Array.from({ length: 'others' in scope ? 1 + scope.others.length : 1 }, (_, part) => ({
      get: (id) => this.#get(joinId(scope, part, id)),
      write: (id, change) => this.#write(joinId(scope, part, id), change),
    }));
  }

  get changes(): { readonly id: string; readonly change: Change }[] {
    return this.#steps.flatMap(({ id, change }) => (change === undefined ? [] : { id, change }));
  }

  /** The steps of its `Attempt`. */
  fingerprinted(): Steps<Step[]> {
    return mapSteps(this.#steps, WRITE_WORK, ({ id, change, outcome }) => {
      const assumed = fingerprint(outcome);
      return change === undefined ? { id, assumed } : { id, change, assumed };
    });
  }

  get usedIds(): string[] {
    return [...this.#visible.keys()];
  }

  get writtenIds(): string[] {
    return [...this.#writeCounts.keys()];
  }

  /** After the commit: completes the items that the body has got, and assumes them from now on. */
  complete(written: Replayed['written']): void {
    for (const [index, { put }] of this.#steps.entries())
      if (put !== undefined) Object.assign(put, written.get(index));
    for (const [id, item] of this.#visible) this.#known.set(readKey(id), { item });
  }

  /** Assumes what the shard has found. Returns the items that another write has changed since a draft. */
  correct(corrections: Verdict['corrections']): string[] {
    const changed: string[] = [];
    for (const [index, outcome] of corrections) {
      const { id, key } = this.#steps[index] as Recorded;
      if (this.#known.has(key)) changed.push(id);
      this.#known.set(key, outcome);
    }
    return changed;
  }

  #get(id: string): Item | undefined {
    if (!this.#visible.has(id)) this.#visible.set(id, this.#record(readKey(id), { id }).item);
    return this.#visible.get(id);
  }

  #write(id: string, change: Change): Item | undefined {
    if (change.kind === 'keep') {
      const kept = this.#get(id);
      if (change.program !== undefined) this.#record(`keep ${id}`, { id, change });
      return kept;
    }
    const count = (this.#writeCounts.get(id) ?? 0) + 1;
    this.#writeCounts.set(id, count);
    // The commit fills in the etag, the time and the system properties.
    const put = change.kind === 'put' ? { body: change.body, etag: '', time: 0 } : undefined;
    this.#record(`${count} ${id}`, { id, change }, put);
    this.#visible.set(id, put);
    return put;
  }

  #record(key: string, step: Omit<Step, 'assumed'>, put?: Item): StepOutcome {
    const outcome = this.#known.get(key) ?? {};
    this.#steps.push({ key, outcome, put, ...step });
    if (outcome.error !== undefined) throw decodeError(outcome.error);
    return outcome;
  }
}
