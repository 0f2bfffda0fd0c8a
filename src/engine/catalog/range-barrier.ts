import { type ContainerRecord, type Directory, nextRangeId } from '../../account/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { ContainerPath, RequestContext } from '../messages.ts';

export interface RangeBarrierOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly directory: Pick<Directory, 'findContainer' | 'onChange'>;
  /** The longest time that a request waits, in milliseconds. */
  readonly timeoutMs: number;
}

/**
 * Holds back a request whose session token names a range that this region does not know yet.
 *
 * When regions run in separate processes, one learns of a split later than another, so a session may already
 * have written to a child range. Until this region knows that range it cannot interpret the token, and could
 * return data older than the session has seen.
 */
export class RangeBarrier {
  readonly #options: RangeBarrierOptions;

  constructor(options: RangeBarrierOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the account state has all ranges of the request's session token, or after the timeout, when
   * the ranges are presumed not to exist. Undefined if there is nothing to wait for.
   */
  awaited(request: RequestContext & { readonly path: ContainerPath }): Promise<void> | undefined {
    const { sessionToken, path } = request;
    if (sessionToken === undefined) return undefined;
    const newest = newestIn(sessionToken);
    // Every container has had a range 0.
    if (newest === 0) return undefined;
    const record = this.#options.directory.findContainer(path.database, path.container);
    if (record === undefined) return undefined;
    if (record.splits === undefined && newest <= knownRangesOf(record).newest) return undefined;
    return this.awaitedRanges(path, rangesIn(sessionToken));
  }

  /** Like `awaited`, for a list of range ids. */
  awaitedRanges(path: ContainerPath, rangeIds: readonly number[]): Promise<void> | undefined {
    if (this.#areKnown(path, rangeIds)) return undefined;
    const { runtime, directory, timeoutMs } = this.#options;
    return new Promise((resolve) => {
      const end = () => {
        cancel();
        forget();
        resolve();
      };
      const cancel = runtime.after(timeoutMs, end);
      const forget = directory.onChange(() => {
        if (this.#areKnown(path, rangeIds)) end();
      });
    });
  }

  #areKnown({ database, container }: ContainerPath, rangeIds: readonly number[]): boolean {
    const record = this.#options.directory.findContainer(database, container);
    return record === undefined || rangeIds.every((id) => isKnown(record, id));
  }
}

function isKnown(record: ContainerRecord, rangeId: number): boolean {
  const { newest, toCome } = knownRangesOf(record);
  return rangeId <= newest && !toCome.has(rangeId);
}

interface KnownRanges {
  /**
   * The highest range id. Ids rise with each split and merge, so a range has a higher id than its parents.
   */
  readonly newest: number;
  /**
   * The children of unfinished splits. They may be below `newest`, because a later split can finish first.
   */
  readonly toCome: ReadonlySet<number>;
}

/** A cache: records are immutable, and every request with a session token needs this. */
const known = new WeakMap<ContainerRecord, KnownRanges>();

function knownRangesOf(record: ContainerRecord): KnownRanges {
  let ranges = known.get(record);
  if (ranges === undefined) {
    const { splits = [] } = record;
    const toCome = splits.flatMap(({ children }) => children.map(({ id }) => Number(id)));
    ranges = { newest: nextRangeId(record) - 1, toCome: new Set(toCome) };
    known.set(record, ranges);
  }
  return ranges;
}

const [COLON, COMMA, ZERO, NINE] = [':', ',', '0', '9'].map((one) => one.charCodeAt(0)) as [
  number,
  number,
  number,
  number,
];

/**
 * The highest range id in a session token; 0 for none. Runs for every request, so it allocates no strings.
 */
function newestIn(token: string): number {
  let highest = 0;
  let id = 0;
  let isInId = true;
  for (let at = 0; at < token.length; at++) {
    const code = token.charCodeAt(at);
    if (code === COMMA) {
      isInId = true;
      id = 0;
    } else if (!isInId) {
      // Skip the range's position, which ends at the next comma.
      const next = token.indexOf(',', at);
      if (next < 0) break;
      at = next - 1;
    } else if (code === COLON) {
      isInId = false;
      if (id > highest) highest = id;
    } else if (code >= ZERO && code <= NINE) id = id * 10 + code - ZERO;
  }
  return highest;
}

/** Ids of all ranges that a session token names. */
function rangesIn(token: string): number[] {
  return token.split(',').map((part) => Number.parseInt(part, 10) || 0);
}
