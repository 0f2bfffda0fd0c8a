/**
 * Carries a MongoDB, Cassandra or Gremlin connection to the leader. The first frame describes the client;
 * every later frame is a kind byte and its data.
 */
import { type ApiName, CQL_SETUP_MS } from '../../api/protocol/index.ts';
import {
  type Channel,
  type Connection,
  type ConnectionHandler,
  type Runtime,
  sleep,
} from '../../runtime/index.ts';

export const TUNNEL_SERVICE = 'tunnel';
const Kind = { bytes: 0, text: 1, pause: 2, resume: 3 } as const;
const QUEUED_BYTES_MAX = 1 << 20;
const DRAIN_POLL_MS = 10;

type Opening = Pick<Connection, 'secure' | 'host' | 'port' | 'peer'> & { readonly api: ApiName };

/** One end of a tunnel, with flow control in both directions. */
class TunnelEnd {
  readonly #runtime: Runtime;
  readonly #channel: Channel;
  handler: ConnectionHandler | undefined;
  #isPaused = false;
  #isClosed = false;

  constructor(runtime: Runtime, channel: Channel) {
    this.#runtime = runtime;
    this.#channel = channel;
    channel.onClose(this.close);
  }

  readonly receive = (frame: Buffer): void => {
    const kind = frame[0];
    if (kind === Kind.pause || kind === Kind.resume) this.#isPaused = kind === Kind.pause;
    else this.handler?.onData(frame.subarray(1), kind === Kind.text);
  };

  readonly write = (data: Uint8Array | string): boolean => {
    const isText = typeof data === 'string';
    this.#channel.send(
      Buffer.concat([Buffer.of(isText ? Kind.text : Kind.bytes), isText ? Buffer.from(data) : data]),
    );
    return this.#hasRoom;
  };

  readonly drained = async (): Promise<void> => {
    while (!this.#hasRoom && !this.#isClosed) await sleep(this.#runtime, DRAIN_POLL_MS);
  };

  readonly pause = (): void => this.#channel.send(Buffer.of(Kind.pause));
  readonly resume = (): void => this.#channel.send(Buffer.of(Kind.resume));

  readonly close = (): void => {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#channel.close();
    queueMicrotask(() => this.handler?.onClose());
  };

  get #hasRoom(): boolean {
    return !this.#isPaused && this.#channel.queuedBytes < QUEUED_BYTES_MAX;
  }
}

type Duplex = Pick<Connection, 'write' | 'drained' | 'pause' | 'resume' | 'close'>;

function pipe(from: Duplex, to: Duplex): ConnectionHandler {
  return {
    onData(data, isText) {
      if (to.write(isText ? data.toString() : data)) return;
      from.pause();
      void to.drained().then(() => from.resume());
    },
    onClose: () => to.close(),
  };
}

/** The handler for a client whose connection goes through `connecting`. */
export function openTunnel(
  runtime: Runtime,
  connecting: Promise<Channel>,
  api: ApiName,
  client: Connection,
  port = client.port,
): ConnectionHandler {
  client.pause();
  const opened = connecting.then(
    (channel) => {
      const { secure, host, peer } = client;
      channel.send(Buffer.from(JSON.stringify({ api, secure, host, port, peer } satisfies Opening)));
      const end = new TunnelEnd(runtime, channel);
      end.handler = pipe(end, client);
      channel.onFrame(end.receive);
      client.resume();
      return pipe(client, end);
    },
    () => void client.close(),
  );
  // The tunnel cannot tell when a Cassandra driver has set up its connection, so it goes by the age.
  const keptUntilMs = runtime.monotonicMs() + (api === 'cassandra' ? CQL_SETUP_MS : 0);
  let lingering: Promise<void> | undefined;
  return {
    linger() {
      const leftMs = keptUntilMs - runtime.monotonicMs();
      if (leftMs > 0) lingering ??= sleep(runtime, leftMs).then(() => client.close());
      return lingering;
    },
    onData: (data, isText) => void opened.then((handler) => handler?.onData(data, isText)),
    onClose: () => void opened.then((handler) => handler?.onClose()),
  };
}

/** The leader's end. */
export function serveTunnel(
  runtime: Runtime,
  channel: Channel,
  accept: (api: ApiName, client: Connection) => ConnectionHandler | undefined,
): void {
  const end = new TunnelEnd(runtime, channel);
  channel.onFrame((frame) => {
    if (end.handler !== undefined) return end.receive(frame);
    const { api, ...client }: Opening = JSON.parse(frame.toString());
    const { write, drained, pause, resume, close } = end;
    end.handler = accept(api, { ...client, write, drained, pause, resume, close });
    if (end.handler === undefined) close();
  });
}
