/**
 * Backpressure for large requests under a memory budget. It counts each connection's input until the server
 * next answers there. Beyond the cap, only the oldest request is read on, so one always completes.
 */
import { memoryCap, processMemory } from '../../base/index.ts';
import { LARGE_REQUEST_BYTES } from './anonymous-connections.ts';

/** A request stops counting after this long: it may want no answer, or wait for a lock or a slow client. */
const LAPSE_MS = 5_000;

/** One connection's unanswered input. */
export interface Intake {
  /** If the result is false, the caller stops reading until `resume`. */
  add(bytes: number): boolean;
  /** The server has answered, or the connection has closed. */
  end(): void;
}

interface Holder {
  bytes: number;
  isWaiting: boolean;
  timer: NodeJS.Timeout | undefined;
  readonly resume: () => void;
}

export class LargeRequests {
  readonly #bytesMax: () => number;
  /** Oldest first. */
  readonly #holders = new Set<Holder>();
  #bytes = 0;

  constructor(bytesMax: () => number) {
    this.#bytesMax = bytesMax;
  }

  open(resume: () => void): Intake {
    const holder: Holder = { bytes: 0, isWaiting: false, timer: undefined, resume };
    return { add: (bytes) => this.#add(holder, bytes), end: () => this.#end(holder) };
  }

  #add(holder: Holder, bytes: number): boolean {
    holder.bytes += bytes;
    if (holder.bytes <= LARGE_REQUEST_BYTES) return true;
    this.#bytes += this.#holders.has(holder) ? bytes : holder.bytes;
    this.#holders.add(holder);
    const [oldest] = this.#holders;
    if (holder === oldest) this.#lead(holder);
    else holder.isWaiting ||= this.#bytes > this.#bytesMax();
    return !holder.isWaiting;
  }

  #lead(holder: Holder): void {
    holder.timer ??= setTimeout(() => this.#end(holder), LAPSE_MS).unref();
    wake(holder);
  }

  #end(holder: Holder): void {
    const { bytes } = holder;
    holder.bytes = 0;
    if (bytes <= LARGE_REQUEST_BYTES) return;
    this.#holders.delete(holder);
    this.#bytes -= bytes;
    clearTimeout(holder.timer);
    holder.timer = undefined;
    wake(holder);
    const [oldest] = this.#holders;
    if (oldest !== undefined) this.#lead(oldest);
    if (this.#bytes <= this.#bytesMax()) for (const other of this.#holders) wake(other);
  }
}

function wake(holder: Holder): void {
  if (!holder.isWaiting) return;
  holder.isWaiting = false;
  holder.resume();
}

const processPool = new LargeRequests(() => memoryCap('largeRequests'));

/** Undefined without a budget. Add only the input of clients that have signed in. */
export function openIntake(resume: () => void): Intake | undefined {
  return processMemory.budget && processPool.open(resume);
}
