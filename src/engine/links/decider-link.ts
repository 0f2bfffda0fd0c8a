/**
 * The channel on which one shard forwards writes to another region.
 *
 * A forwarded request may run for minutes, so a call has no timeout. Heartbeats tell a slow request from a
 * silent region instead. While one is overdue the link sends no write: it would end with an unknown outcome,
 * whereas a write that was never sent is safe to retry. Silence is counted in ticks of a timer, so that a
 * stall of this process is not blamed on the peer.
 *
 * A peer that is about to stop says so in answer to a heartbeat, and waits for the link to close. The link
 * closes once its writes have their answers, and a new one sends none before its first heartbeat returns.
 */
import { Caller, type Cancel, type Channel, type Runtime, VALUE_CALLS } from '../../runtime/index.ts';

interface DeciderLinkOptions {
  readonly runtime: Runtime;
  readonly connect: () => Promise<Channel>;
  readonly onClosed: () => void;
}

const TICK_MS = 250;
/** Each tick sends a heartbeat, so their answers arrive a tick apart however long the way is. */
const OVERDUE_TICKS = 4;
const CONNECT_TICKS = 8;
/** Below the default timeout of an operation. */
const SILENT_TICKS = 18;
const IDLE_TICKS = 2_400;

export const HEARTBEAT = { kind: 'heartbeat' } as const;
export const STOPPING = 'stopping';

export class DeciderLink {
  readonly #options: DeciderLinkOptions;
  /** Resolves when the first heartbeat has returned, or the link has closed. */
  readonly settled: Promise<void>;
  #settle = (): void => undefined;
  #caller: Caller | undefined;
  #cancelTick: Cancel;
  #pending = 0;
  #silentTicks = 0;
  #idleTicks = 0;
  #state: 'connecting' | 'open' | 'draining' | 'closed' = 'connecting';

  constructor(options: DeciderLinkOptions) {
    const { runtime, connect } = options;
    this.#options = options;
    this.settled = new Promise((resolve) => {
      this.#settle = resolve;
    });
    this.#cancelTick = runtime.after(TICK_MS, () => this.#tick());
    const onClosed = (): void => this.close();
    connect().then((channel) => {
      if (this.#state === 'closed') return channel.close();
      this.#caller = new Caller({ runtime, channel, encoding: VALUE_CALLS, batching: runtime, onClosed });
      this.#beat();
    }, onClosed);
  }

  get isConnecting(): boolean {
    return this.#state === 'connecting';
  }

  /** Whether the link is open, and no heartbeat is overdue. */
  get isHealthy(): boolean {
    return this.#state === 'open' && this.#silentTicks <= OVERDUE_TICKS;
  }

  /** `unreached`: the question was not sent. `unknown`: it was sent, and got no answer. */
  async call<Answer extends object>(question: object): Promise<Answer | 'unreached' | 'unknown'> {
    if (this.isConnecting) await this.settled;
    if (this.#caller === undefined || !this.isHealthy) return 'unreached';
    this.#pending++;
    try {
      const answer = await this.#caller.call(question);
      this.#silentTicks = 0;
      return answer as Answer;
    } catch {
      return 'unknown';
    } finally {
      this.#pending--;
      this.#idleTicks = 0;
    }
  }

  close(): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#cancelTick();
    this.#caller?.close();
    this.#settle();
    this.#options.onClosed();
  }

  #tick(): void {
    this.#cancelTick = this.#options.runtime.after(TICK_MS, () => this.#tick());
    this.#silentTicks++;
    if (this.#pending === 0) this.#idleTicks++;
    const limit = this.#caller === undefined ? CONNECT_TICKS : SILENT_TICKS;
    if (this.#silentTicks > limit || this.#idleTicks > IDLE_TICKS) this.close();
    else this.#beat();
  }

  #beat(): void {
    this.#caller?.call(HEARTBEAT).then(
      (outcome) => this.#hear((outcome as { readonly answer?: unknown }).answer === STOPPING),
      () => this.close(),
    );
  }

  #hear(isStopping: boolean): void {
    this.#silentTicks = 0;
    if (this.#state === 'connecting' || this.#state === 'open')
      this.#state = isStopping ? 'draining' : 'open';
    if (isStopping && this.#pending === 0) this.close();
    this.#settle();
  }
}
