/**
 * Notices a node that has stopped answering this one. The shared list of live nodes cannot show that: its
 * keeper, the registrar, may still reach both ends of a cut link. So while a call or a channel waits for a
 * node, a second of silence is reported, and the owner pings that node.
 */
import type { Channel, Network, Runtime } from '../../runtime/index.ts';

export interface PeerWatchOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  /** Called when a call or channel waits for this node, and it has sent nothing for a second. */
  readonly onSilence: (address: string) => void;
  /** Called when a call to this node has got no answer, or its channel has broken. */
  readonly onFailure: (address: string) => void;
}

interface Wait {
  count: number;
  hasHeard: boolean;
}

const SILENCE_MS = 1_000;

export class PeerWatch {
  readonly noteFailure: (address: string) => void;
  readonly #options: PeerWatchOptions;
  readonly #waits = new Map<string, Wait>();

  constructor(options: PeerWatchOptions) {
    this.#options = options;
    this.noteFailure = options.onFailure;
  }

  /** Notes a wait for the node. Call the returned function exactly once, when the wait ends. */
  begin(address: string): () => void {
    const wait = this.#waits.get(address) ?? this.#watch(address);
    wait.count++;
    return () => {
      wait.count--;
      wait.hasHeard = true;
    };
  }

  /** Wraps a network, so that each channel that it connects counts as a wait while it is open. */
  network(inner: Network): Network {
    return {
      listen: (address, accept) => inner.listen(address, accept),
      connect: async (address) => {
        const node = address.slice(0, address.indexOf('/'));
        const channel = await inner.connect(address).catch((error: unknown) => {
          this.noteFailure(node);
          throw error;
        });
        return this.#watched(channel, node);
      },
    };
  }

  #watched(channel: Channel, address: string): Channel {
    let end: (() => void) | undefined = this.begin(address);
    const wait = this.#waits.get(address);
    const release = () => {
      end?.();
      end = undefined;
    };
    return {
      send: (frame) => channel.send(frame),
      get queuedBytes() {
        return channel.queuedBytes;
      },
      get arrivingBytes() {
        return channel.arrivingBytes;
      },
      onFrame: (handler) =>
        channel.onFrame((frame) => {
          if (wait !== undefined) wait.hasHeard = true;
          handler(frame);
        }),
      onClose: (handler) =>
        channel.onClose(() => {
          release();
          handler();
        }),
      close() {
        release();
        channel.close();
      },
    };
  }

  /** One timer for each node, however many calls there are. */
  #watch(address: string): Wait {
    const { runtime, onSilence } = this.#options;
    const wait = { count: 0, hasHeard: false };
    const look = (): void => {
      if (wait.count === 0) {
        this.#waits.delete(address);
        return;
      }
      if (!wait.hasHeard) onSilence(address);
      wait.hasHeard = false;
      runtime.after(SILENCE_MS, look);
    };
    runtime.after(SILENCE_MS, look);
    this.#waits.set(address, wait);
    return wait;
  }
}
