/**
 * What a node knows to have been acknowledged in each log.
 *
 * A database that is restored, or whose old primary leads again, shows a log without its last commits, and
 * nothing in that log says so. Only the nodes that made or saw those commits can tell. So they remember them,
 * and a node asks the others before it serves a log.
 */
import type { StreamHead } from './log-engine.ts';

export type LogPosition = Pick<StreamHead, 'term' | 'seq' | 'claim'>;

export interface LogKnowledge {
  /** See `StreamHead.identity`. */
  readonly identity: string;
  /** The highest acknowledged position. There are several only if two histories have had commits. */
  readonly positions: readonly LogPosition[];
  /**
   * The claims that were seen on a log which lacked a position. A node that could ask no other may have led
   * such a log, and its `seq` then passes the lost one.
   */
  readonly staleClaims: readonly string[];
}

/** A node's knowledge, and its way to the other nodes that use a log. */
export interface LogWitness {
  readonly known: KnownPositions;
  /** Exchanges the knowledge of this log with the nodes that answer soon. Never rejects. */
  consult(head: StreamHead): Promise<void>;
  /** Called whenever the log is seen to lack a position. */
  onLoss?(knowledge: LogKnowledge): void;
}

/** Whether a log that has reached `later` has the commits up to `earlier`. */
function includes(later: LogPosition, earlier: LogPosition, staleClaims: readonly string[]): boolean {
  if (later.seq < earlier.seq || later.term < earlier.term) return false;
  return later.claim === earlier.claim || (later.term > earlier.term && !staleClaims.includes(later.claim));
}

/** An acknowledged position that a log with this head lacks. */
export function lackedBy(
  head: LogPosition,
  { positions, staleClaims }: LogKnowledge,
): LogPosition | undefined {
  return positions.find((position) => !includes(head, position, staleClaims));
}

export class KnownPositions {
  readonly #logs = new Map<string, LogKnowledge>();

  of(identity: string): LogKnowledge {
    return this.#logs.get(identity) ?? { identity, positions: [], staleClaims: [] };
  }

  noteAcknowledged({ identity, term, seq, claim }: StreamHead): void {
    this.learn({ identity, positions: [{ term, seq, claim }], staleClaims: [] });
  }

  /** `head` was read after a position that it lacks had been acknowledged. */
  noteStale({ identity, claim }: StreamHead): void {
    // Under the claim of a known position, the log may yet return whole.
    if (this.of(identity).positions.some((position) => position.claim === claim)) return;
    this.learn({ identity, positions: [], staleClaims: [claim] });
  }

  learn(heard: LogKnowledge): void {
    const { identity, ...own } = this.of(heard.identity);
    const staleClaims = [...new Set([...own.staleClaims, ...heard.staleClaims])];
    let { positions } = own;
    for (const next of heard.positions) {
      if (positions.some((one) => includes(one, next, staleClaims))) continue;
      positions = [...positions.filter((one) => !includes(next, one, staleClaims)), next];
    }
    this.#logs.set(identity, { identity, positions, staleClaims });
  }
}
