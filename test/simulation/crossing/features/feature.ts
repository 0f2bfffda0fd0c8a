import type { SeededRandom } from '../../environment/seeded-random.ts';
import type { Claim, Write } from '../write-ledger.ts';

/** What a feature works with in one region: the methods of its API's client (see clients.ts), and these. */
export interface Actor {
  readonly container: string;
  readonly random: SeededRandom;
  /** Counts up every few seconds. Regions that put it into an id or a value race for that one. */
  readonly round: number;
  /** Sends a write and enters it in the ledger. Resolves to whether the server accepted it. */
  record(claim: Claim, send: (mark: string) => Promise<unknown>): Promise<boolean>;
}

/** One use of the product, in a container of its own. Any of its functions may fail an `expect`. */
export interface Feature {
  setUp(actor: Actor): Promise<unknown>;
  /** Each region draws from these. */
  readonly steps: Record<string, (actor: Actor) => Promise<unknown>>;
  /** All that the container holds, in a fixed order. By default, the client's `all()`. */
  read?(actor: Actor): Promise<unknown>;
  /** What must hold at every moment, and so in every restore too. */
  always?(rows): void;
  /** What must hold in each region once all have converged. */
  finally?(rows, actor: Actor, writes: readonly Write[]): unknown;
  /** Set if `read` needs more than the one container that a restore copies. */
  readonly spansContainers?: boolean;
}

export const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);
