/**
 * Multiplexes all of a node's protocols on one port. An address is `host:port/service`. Each channel begins
 * with a hello from the caller and a reply, both JSON.
 */
import type { Channel, Network, NetworkListener, Runtime } from '../../runtime/index.ts';
import { ClusterError } from '../cluster-error.ts';

/** The versions of the protocols between nodes that this release speaks. */
const VERSIONS = { min: 1, max: 1 };
const HELLO_TIMEOUT_MS = 5_000;

interface Hello {
  readonly cluster?: string;
  readonly versions?: typeof VERSIONS;
  readonly service?: string;
}

interface Reply {
  readonly version?: number;
  readonly refusal?: string;
}

export interface ServiceNetworkOptions {
  readonly runtime: Runtime;
  readonly network: Network;
  readonly clusterId: string;
  readonly versions?: typeof VERSIONS;
}

export class ServiceNetwork implements Network {
  readonly #options: ServiceNetworkOptions;
  readonly #services = new Map<string, (channel: GreetedChannel) => void>();

  constructor(options: ServiceNetworkOptions) {
    this.#options = options;
  }

  /** Opens the node's port. */
  open(address: string): Promise<NetworkListener> {
    return this.#options.network.listen(address, (raw) => {
      const channel = new GreetedChannel(raw, this.#options.runtime);
      void channel.greeting.then((hello: Hello) => {
        const reply = this.#reply(hello);
        channel.send(Buffer.from(JSON.stringify(reply)));
        if (reply.refusal === undefined) this.#services.get(`${hello.service}`)?.(channel);
        else channel.close();
      });
    });
  }

  #reply({ cluster, versions: { min, max } = { min: 0, max: 0 }, service = '' }: Hello): Reply {
    const { clusterId, versions = VERSIONS } = this.#options;
    if (cluster !== clusterId) return { refusal: 'it belongs to another cluster' };
    const version = Math.min(max, versions.max);
    if (!(version >= Math.max(min, versions.min)))
      return {
        refusal: `it speaks protocol versions ${versions.min} to ${versions.max}, not ${min} to ${max}`,
      };
    return this.#services.has(service) ? { version } : { refusal: 'it does not run that service now' };
  }

  async connect(address: string): Promise<Channel> {
    const { runtime, network, clusterId: cluster, versions = VERSIONS } = this.#options;
    const { node, service } = split(address);
    const channel = new GreetedChannel(await network.connect(node), runtime);
    channel.send(Buffer.from(JSON.stringify({ cluster, versions, service } satisfies Hello)));
    const { version, refusal = 'it did not complete the handshake' }: Reply = await channel.greeting;
    if (version !== undefined) return channel;
    channel.close();
    throw new ClusterError(`cannot use ${address}: ${refusal}`);
  }

  async listen(address: string, accept: (channel: Channel) => void): Promise<NetworkListener> {
    const { service } = split(address);
    const channels = new Set<GreetedChannel>();
    const serve = (channel: GreetedChannel) => {
      channels.add(channel);
      void channel.ended.then(() => channels.delete(channel));
      accept(channel);
    };
    this.#services.set(service, serve);
    const close = async () => {
      if (this.#services.get(service) === serve) this.#services.delete(service);
      for (const channel of channels) channel.break();
    };
    return { address, close };
  }
}

function split(address: string): { node: string; service: string } {
  const slash = address.indexOf('/');
  return { node: address.slice(0, slash), service: address.slice(slash + 1) };
}

/** Takes the first frame off a channel, and keeps later events until its owner listens. */
class GreetedChannel implements Channel {
  /** Empty if the first frame is late or is not JSON. */
  readonly greeting: Promise<object>;
  readonly ended: Promise<void>;
  readonly #inner: Channel;
  readonly #early: Buffer[] = [];
  #onFrame: (frame: Buffer) => void = () => undefined;
  #end: () => void = () => undefined;
  #isClosedHere = false;

  constructor(inner: Channel, runtime: Runtime) {
    this.#inner = inner;
    this.ended = new Promise((resolve) => {
      this.#end = resolve;
    });
    this.greeting = new Promise<object>((resolve) => {
      const cancel = runtime.after(HELLO_TIMEOUT_MS, () => resolve({}));
      void this.ended.then(() => resolve({}));
      this.#onFrame = (first) => {
        cancel();
        this.#onFrame = (frame) => this.#early.push(frame);
        resolve(parseGreeting(first));
      };
    });
    inner.onClose(this.#end);
    inner.onFrame((frame) => this.#onFrame(frame));
  }

  get queuedBytes(): number {
    return this.#inner.queuedBytes;
  }

  get arrivingBytes(): number {
    return this.#inner.arrivingBytes;
  }

  send(frame: Uint8Array): void {
    this.#inner.send(frame);
  }

  onFrame(handler: (frame: Buffer) => void): void {
    queueMicrotask(() => {
      this.#onFrame = handler;
      for (const frame of this.#early.splice(0)) if (!this.#isClosedHere) handler(frame);
    });
  }

  onClose(handler: () => void): void {
    void this.ended.then(() => {
      if (!this.#isClosedHere) handler();
    });
  }

  close(): void {
    this.#isClosedHere = true;
    this.break();
  }

  /** Closes the channel and tells its owner. */
  break(): void {
    this.#inner.close();
    this.#end();
  }
}

function parseGreeting(frame: Buffer): object {
  try {
    return Object(JSON.parse(frame.toString(), (_name, value) => value ?? undefined));
  } catch {
    return {};
  }
}
