/**
 * This shard's side of a throughput that a database's containers share across several shards.
 *
 * Each shard enforces a fraction of the rate, its *share*, in a local `Budget`. The shard with the lowest
 * number, the *divider*, reads all shards' needs each second and grants new shares. A shard that is running
 * short asks for an early round (`hurry`). One that hears nothing for long returns to an equal share.
 */
import { sharingShards } from '../../account/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';
import { Budget } from './budget.ts';
import { ShareDivider } from './share-divider.ts';
import {
  type ShareGrant,
  type ShareLinks,
  type ShareReading,
  type ShareRequest,
  SILENCE_MS,
} from './share-protocol.ts';

const ROUND_MS = 1_000;
/** A shard asks for an early round when its need has grown by this factor since the divider last heard. */
const HURRY_GROWTH = 1.25;

interface Holding {
  readonly budget: Budget;
  /** The shards that share the budget; the first divides it. */
  shards: readonly number[];
  /** Rises with each reading. A grant must quote it, so that a delayed grant is ignored. */
  ticket: number;
  grantedAtMs: number;
  /** The fraction of the rate that this shard needed when it last told the divider. */
  toldNeed: number;
}

/** One shard's shares of the databases' budgets. */
export class SharedBudgets {
  readonly #runtime: Pick<Runtime, 'monotonicMs' | 'nowMs' | 'after'>;
  readonly #links: ShareLinks;
  readonly #divider: ShareDivider;
  /** By database rid. */
  readonly #holdings = new Map<string, Holding>();

  constructor(runtime: Pick<Runtime, 'monotonicMs' | 'nowMs' | 'after'>, links: ShareLinks) {
    this.#runtime = runtime;
    this.#links = links;
    this.#divider = new ShareDivider(runtime, links);
  }

  /** Runs a round each second until it is cancelled. */
  start(): Cancel {
    let cancel: Cancel;
    const schedule = () => {
      cancel = this.#runtime.after(ROUND_MS, () => {
        schedule();
        this.#tick();
      });
    };
    schedule();
    return () => cancel();
  }

  /** Call it again when the account has changed. */
  budgetOf(databaseRid: string): Budget {
    return this.#holdingOf(databaseRid).budget;
  }

  /** Answers a divider, or a holder that needs more. */
  readonly serve = (request: ShareRequest): ShareReading[] => {
    if (request.kind === 'grant') return request.grants.flatMap((grant) => this.#take(grant));
    if (request.kind === 'hurry') {
      void this.#divider.divide();
      return [];
    }
    return request.databaseRids.map((databaseRid) => {
      const holding = this.#holdingOf(databaseRid);
      holding.ticket++;
      const reading = this.#readingOf(databaseRid, holding);
      holding.toldNeed = reading.need;
      return reading;
    });
  };

  #take({ databaseRid, ticket, share, usedElsewhere }: ShareGrant): ShareReading | [] {
    const holding = this.#holdingOf(databaseRid);
    if (ticket !== holding.ticket) return [];
    holding.grantedAtMs = this.#runtime.monotonicMs();
    holding.budget.resize(holding.grantedAtMs, share);
    holding.budget.usedElsewhere = usedElsewhere;
    return this.#readingOf(databaseRid, holding);
  }

  #readingOf(databaseRid: string, { budget, ticket }: Holding): ShareReading {
    return { databaseRid, ticket, share: budget.share, ...budget.demand(this.#runtime.monotonicMs()) };
  }

  #tick(): void {
    const { state } = this.#links.account;
    const nowMs = this.#runtime.monotonicMs();
    for (const databaseRid of this.#holdings.keys()) {
      if (!(databaseRid in state.databases)) {
        this.#holdings.delete(databaseRid);
        continue;
      }
      const { budget, shards, grantedAtMs } = this.#holdingOf(databaseRid);
      const [silenceMs, equal] = [nowMs - grantedAtMs, 1 / shards.length];
      if (silenceMs < SILENCE_MS.giveUp) continue;
      budget.resize(nowMs, silenceMs < SILENCE_MS.take ? Math.min(budget.share, equal) : equal);
      budget.usedElsewhere = 0;
    }
    void this.#divider.divide();
  }

  /** When the holders change, each begins anew with an equal share. */
  #holdingOf(databaseRid: string): Holding {
    const { account, shard } = this.#links;
    const shards = sharingShards(account).get(databaseRid) ?? [shard];
    const holding = this.#holdings.get(databaseRid) ?? this.#add(databaseRid);
    if (shards.join() === holding.shards.join()) return holding;
    holding.shards = shards;
    holding.ticket++;
    holding.grantedAtMs = this.#runtime.monotonicMs();
    holding.budget.resize(holding.grantedAtMs, 1 / shards.length);
    holding.budget.usedElsewhere = 0;
    return holding;
  }

  #add(databaseRid: string): Holding {
    const budget = new Budget(this.#runtime.monotonicMs());
    // The time keeps this leader's tickets apart from those of an earlier one.
    const holding = { budget, shards: [], ticket: this.#runtime.nowMs(), grantedAtMs: 0, toldNeed: 0 };
    budget.onScarce = () => this.#hurry(holding);
    this.#holdings.set(databaseRid, holding);
    return holding;
  }

  #hurry(holding: Holding): void {
    const { need } = holding.budget.demand(this.#runtime.monotonicMs());
    const [divider] = holding.shards;
    if (divider === undefined || need <= HURRY_GROWTH * holding.toldNeed) return;
    holding.toldNeed = need;
    void this.#links.ask(divider, { kind: 'hurry' });
  }
}
