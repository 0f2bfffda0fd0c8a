/**
 * Shares the highest acknowledged position of each log among the nodes; see log/remote/known-positions.ts.
 *
 * A node asks when it is about to lead, and tells when it has found a loss, so nothing is sent while all is
 * well. It stores only the positions of a log that it has refused, so that the refusal outlasts a restart.
 */
import { clusterVersionOf } from '../../account/index.ts';
import {
  KnownPositions,
  type Log,
  type LogKnowledge,
  type LogWitness,
  type StreamHead,
} from '../../log/index.ts';
import type { AccountNode } from '../account-node.ts';
import { REFUSED_LOGS_PARTITION } from '../control/partitions.ts';
import { LoggedValue } from './logged-value.ts';

/** The cluster version that introduced the call and the stored positions. */
const WITNESS_VERSION = 4;
/** A later answer still counts: it ends the term that began without it. */
const PATIENCE_MS = 1_000;

type Refused = Readonly<Record<string, LogKnowledge>>;

/** One for each node. The logs of all its accounts share it, and the default account carries its calls. */
export class LogWitnesses {
  readonly #known = new KnownPositions();
  readonly #refused: LoggedValue<Refused>;
  readonly #main: () => AccountNode;

  /** `log` is the node's own. */
  static async open(log: Log, main: () => AccountNode): Promise<LogWitnesses> {
    return new LogWitnesses(await LoggedValue.open<Refused>(log, {}, REFUSED_LOGS_PARTITION), main);
  }

  private constructor(refused: LoggedValue<Refused>, main: () => AccountNode) {
    this.#refused = refused;
    this.#main = main;
    for (const knowledge of Object.values(refused.value)) this.#known.learn(knowledge);
  }

  /** For the logs of one region, or without it for the directory's. */
  witness(region?: string): LogWitness {
    return {
      known: this.#known,
      consult: (head) => this.#consult(head, region),
      onLoss: (knowledge) => {
        if (this.#isBeforeVersion) return;
        // The node watches its log for failures.
        this.#refused.update((all) => ({ ...all, [knowledge.identity]: knowledge })).catch(() => undefined);
      },
    };
  }

  get #isBeforeVersion(): boolean {
    const account = this.#main().storedAccount;
    return account !== undefined && clusterVersionOf(account) < WITNESS_VERSION;
  }

  /** Answers another node. */
  readonly exchange = (heard: LogKnowledge): LogKnowledge => {
    this.#known.learn(heard);
    return this.#known.of(heard.identity);
  };

  #consult({ identity, owner }: StreamHead, region: string | undefined): Promise<void> {
    const { members, peers, seat } = this.#main();
    if (this.#isBeforeVersion) return Promise.resolve();
    const others = members.unlost().filter((one) => one.region === (region ?? one.region));
    // The log's last leader knows most, and a new node may know no other.
    const asked = new Set([...others.map(({ address }) => address), owner]);
    for (const address of ['', seat.address]) asked.delete(address);
    // The calls keep their usual timeout, because a timeout fails all calls to that node.
    const answers = [...asked].map(async (address) =>
      this.#known.learn(await peers.call(address, 'exchangePositions', this.#known.of(identity))),
    );
    return new Promise((resolve) => {
      const cancel = seat.runtime.after(PATIENCE_MS, resolve);
      void Promise.allSettled(answers).then(cancel).then(resolve);
    });
  }
}
