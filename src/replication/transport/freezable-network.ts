import type { Channel, Network, NetworkListener } from '../../runtime/index.ts';

/**
 * A network that can behave as if this region's process were suspended: while frozen, it sends and delivers
 * nothing. The frames of that time are lost, so the caller must restart its sessions after `thaw`.
 */
export class FreezableNetwork implements Network {
  readonly #base: Network;
  #isFrozen = false;
  #onThaw: (() => void)[] = [];
  #held: Promise<unknown> | undefined;

  constructor(base: Network) {
    this.#base = base;
  }

  get isFrozen(): boolean {
    return this.#isFrozen;
  }

  freeze(): void {
    this.#isFrozen = true;
  }

  thaw(): void {
    this.#isFrozen = false;
    const missed = this.#onThaw;
    this.#onThaw = [];
    for (const notice of missed) notice();
  }

  /** Makes no new connection until `ready` resolves. Incoming ones are closed, and their peers will retry. */
  hold(ready: Promise<void>): void {
    const held = Promise.all([this.#held, ready]).then(() => {
      if (this.#held === held) this.#held = undefined;
    });
    this.#held = held;
  }

  async connect(address: string): Promise<Channel> {
    await this.#held;
    await this.#thawed();
    const channel = await this.#base.connect(address);
    await this.#thawed();
    return this.#wrap(channel);
  }

  listen(address: string, accept: (channel: Channel) => void): Promise<NetworkListener> {
    return this.#base.listen(address, (channel) => {
      if (this.#held === undefined) accept(this.#wrap(channel));
      else channel.close();
    });
  }

  #thawed(): Promise<void> | undefined {
    return this.#isFrozen ? new Promise((resolve) => this.#onThaw.push(resolve)) : undefined;
  }

  #wrap(base: Channel): Channel {
    return {
      send: (frame) => {
        if (!this.#isFrozen) base.send(frame);
      },
      get queuedBytes() {
        return base.queuedBytes;
      },
      get arrivingBytes() {
        return base.arrivingBytes;
      },
      onFrame: (handler) =>
        base.onFrame((frame) => {
          if (!this.#isFrozen) handler(frame);
        }),
      onClose: (handler) =>
        base.onClose(() => {
          if (this.#isFrozen) this.#onThaw.push(handler);
          else handler();
        }),
      close: () => base.close(),
    };
  }
}
