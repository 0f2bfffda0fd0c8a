/**
 * Agreement between write regions on a new unique key.
 *
 * Every write region must take part: any of them may hold a duplicate that the others lack, or accept one
 * before it knows of the key. For each shard, the region that adds the key leads:
 *
 * 1. The leader catches up with all regions, and checks its items. Most duplicates end the build here.
 * 2. The others catch up too, check their items, and from then on refuse duplicates.
 * 3. All regions catch up again, so that each has every write that was accepted without the key.
 * 4. The leader catches up with what the others accepted until then, and checks once more.
 *
 * After that, only two concurrent writes can share a value, as under any unique key.
 */
import type { AccountState, Directory, Positions } from '../../account/index.ts';
import { VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { ModelUniqueKey } from '../../resource/index.ts';
import { type Cancel, type Runtime, sleep } from '../../runtime/index.ts';
import { decodeError, type WireError } from '../requests/wire-error.ts';

/** A shard withdraws a proposal that nobody has renewed for this long. */
export const PROPOSAL_MS = 30_000;
export const RENEWAL_MS = PROPOSAL_MS / 6;
/** How long a build waits for a silent region, or for its writes. */
export const REGION_WAIT_MS = 20_000;
/** A region answers within this time, if only to say that it is still working. */
export const POLL_MS = 1_000;

const CALL_MS = 3 * POLL_MS;
const SILENCE_POLL_MS = 100;
const ATTEMPTS_MAX = 16;

/** One step in one region. */
export interface KeyCheck {
  /** The writes that the region must have first. */
  readonly demand: Positions;
  /** False: the region only reports its positions. */
  readonly isEnforcing: boolean;
}

export interface KeyReport {
  /** The version vector of each partition of the shard after the check. */
  readonly positions: Positions;
  /** Whether all of these partitions already enforced the keys before the check. */
  readonly isUnchanged: boolean;
}

export interface KeyRequest {
  readonly kind: 'keys';
  readonly id: string;
  readonly containerRid: string;
  readonly keys: readonly ModelUniqueKey[];
  /** The revision of the account state that the sender has. */
  readonly revision: number;
  /** Polls of one check have the same `number`. */
  readonly step: (KeyCheck & { readonly number: number }) | 'renew' | 'withdraw';
}

export type KeyAnswer = { readonly report?: KeyReport | undefined; readonly error?: WireError };

export interface AgreementOptions {
  readonly runtime: Runtime;
  readonly region: string;
  readonly directory: Pick<Directory, 'state'>;
  readonly forwarder: { keys(region: string, request: KeyRequest, timeoutMs: number): Promise<KeyAnswer> };
}

/** The other regions that may have writes of their own. An offline region's writes are abandoned. */
export function regionsToAsk(state: AccountState, region: string): string[] {
  if (!state.multipleWriteRegions) return [];
  return state.regions.flatMap(({ name, phase, isInterrupted }) =>
    name !== region && (phase === undefined || isInterrupted === true) ? name : [],
  );
}

export function buildTimedOut(reason: string): DatabaseError {
  return new DatabaseError(
    'RequestTimeout',
    `The unique index was not created: ${reason}. Its build needs every region that is not offline.`,
  );
}

export class KeyAgreement {
  readonly #options: AgreementOptions;
  readonly #subject: Pick<KeyRequest, 'id' | 'containerRid' | 'keys'>;
  /** The regions that may hold the proposal. */
  readonly #asked = new Set<string>();
  #stepCount = 0;
  #cancelRenewal: Cancel | undefined;
  #isOver = false;

  constructor(options: AgreementOptions, containerRid: string, keys: readonly ModelUniqueKey[]) {
    this.#options = options;
    this.#subject = { id: options.runtime.uuid(), containerRid, keys };
  }

  /** @throws UniqueViolation if two items of any regions share a value. */
  async reach(checkHere: (check: KeyCheck) => Promise<KeyReport>): Promise<KeyReport> {
    const { runtime, directory, region } = this.#options;
    const after = (reports: readonly KeyReport[]) => ({ demand: joined(reports), isEnforcing: true });
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const regions = regionsToAsk(directory.state, region);
      const first = await checkHere(after(await this.#checkAll({ demand: {}, isEnforcing: false })));
      const second = await this.#checkAll(after([first]));
      const [third, own] = await Promise.all([this.#checkAll(after(second)), checkHere(after(second))]);
      const last = await checkHere(after(third));
      // A restart, a split or a move loses the proposal, and positions of other ranges prove nothing.
      const isStable =
        [...third, own, last].every(({ isUnchanged }) => isUnchanged) &&
        [first, ...second, ...third].every((report) => rangesIn(report) === rangesIn(last)) &&
        regionsToAsk(directory.state, region).every((name) => regions.includes(name));
      if (isStable) return last;
      await sleep(runtime, SILENCE_POLL_MS);
    }
    throw buildTimedOut('the ranges kept changing');
  }

  /** Ends the proposal. The keys stay in force in each region whose account state has them by then. */
  async withdraw(): Promise<void> {
    this.stop();
    await this.#tell('withdraw');
  }

  stop(): void {
    this.#isOver = true;
    this.#cancelRenewal?.();
  }

  async #checkAll(check: KeyCheck): Promise<KeyReport[]> {
    const { directory, region } = this.#options;
    const step = { ...check, number: ++this.#stepCount };
    if (this.#cancelRenewal === undefined) this.#scheduleRenewal();
    const reports = regionsToAsk(directory.state, region).map((name) => this.#check(name, step));
    return (await Promise.all(reports)).flatMap((report) => report ?? []);
  }

  /** Polls a region for its report. Undefined if the region went offline or the proposal ended meanwhile. */
  async #check(name: string, step: KeyRequest['step']): Promise<KeyReport | undefined> {
    const { runtime, directory, region } = this.#options;
    let heardMs = runtime.monotonicMs();
    while (!this.#isOver && regionsToAsk(directory.state, region).includes(name)) {
      this.#asked.add(name);
      const answer = await this.#send(name, step);
      if (answer?.error !== undefined) throw decodeError(answer.error);
      if (answer?.report !== undefined) return answer.report;
      if (answer !== undefined) heardMs = runtime.monotonicMs();
      else if (runtime.monotonicMs() - heardMs < REGION_WAIT_MS) await sleep(runtime, SILENCE_POLL_MS);
      else throw buildTimedOut(`the region '${name}' does not answer`);
    }
    return undefined;
  }

  /** Undefined if the region does not answer. */
  async #send(name: string, step: KeyRequest['step']): Promise<KeyAnswer | undefined> {
    const { directory, forwarder } = this.#options;
    const request = { kind: 'keys', ...this.#subject, revision: directory.state.revision, step } as const;
    try {
      return await forwarder.keys(name, request, CALL_MS);
    } catch (error) {
      if (error instanceof DatabaseError && error.code === 'ServiceUnavailable') return undefined;
      throw error;
    }
  }

  /** A region that misses these calls ends the proposal by itself. */
  #tell(step: 'renew' | 'withdraw'): Promise<unknown> {
    return Promise.allSettled([...this.#asked].map((name) => this.#send(name, step)));
  }

  #scheduleRenewal(): void {
    if (this.#isOver) return;
    this.#cancelRenewal = this.#options.runtime.after(RENEWAL_MS, () => {
      this.#scheduleRenewal();
      void this.#tell('renew');
    });
  }
}

function rangesIn({ positions }: KeyReport): string {
  return Object.keys(positions).sort().join();
}

function joined(reports: readonly KeyReport[]): Positions {
  const all: Record<string, Positions[string]> = {};
  for (const [id, entries] of reports.flatMap(({ positions }) => Object.entries(positions))) {
    const vector = new VersionVector(entries);
    vector.join(new VersionVector(all[id] ?? []));
    all[id] = [...vector.entries()];
  }
  return all;
}
