import { type ContainerRecord, type Directory, nextRangeId } from '../../account/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { ContainerPath, RequestContext } from '../engine.ts';

export interface RangeBarrierOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly directory: Pick<Directory, 'findContainer' | 'onChange'>;
  /** How long a request waits at the most, in milliseconds. */
  readonly timeoutMs: number;
}

/**
 * A session may have written to a range of which this region has not heard yet: where each region is a
 * process, one hears of a split later than another. What its token says of that range means nothing here
 * until then, and an answer could be older than what the session knows.
 */
export class RangeBarrier {
  readonly #options: RangeBarrierOptions;

  constructor(options: RangeBarrierOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the account names all ranges that the request's session token does, or when the patience is
   * over: then nobody knows them. Undefined when there is nothing to wait for.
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

  /** The same for ranges by id. */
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
  /** Ids rise with each split and merge: what is gone has a lower one than what is in its place. */
  readonly newest: number;
  /** Of two splits that are under way the one that was begun later may end first. */
  readonly toCome: ReadonlySet<number>;
}

/** Records are immutable, and every request with a token asks. */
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

/** The highest range id that a session token names; 0 for none. No text is cut out: every request asks. */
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
      // Positions end with the next comma.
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
