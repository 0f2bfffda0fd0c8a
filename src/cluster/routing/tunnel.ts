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
  waitUntil,
} from '../../runtime/index.ts';

export const TUNNEL_SERVICE = 'tunnel';
const Kind = {
  bytes: 0,
  text: 1,
  pause: 2,
  resume: 3,
  signIn: 4,
  keepAlive: 5,
  stale: 6,
  /** See `Connection.move`. */
  move: 7,
  /** Calls of the leader's handler. It answers with `done`, or closes the tunnel. */
  suspend: 8,
  restore: 9,
  done: 10,
} as const;
/** After `Kind.stale`: the client may finish what it does. Release 0.3.0 ignores this byte. */
const GENTLY = 1;
const QUEUED_BYTES_MAX = 1 << 20;
const POLL_MS = 10;
/** How long the leader has to end a stale MongoDB connection. */
const HAND_BACK_MS = 1_000;

export interface TunnelOptions {
  readonly api: ApiName;
  /** The port that the API sees as the client's. */
  readonly port: number;
}

interface Opening extends Pick<Connection, 'secure' | 'host' | 'peer' | 'userAgent'>, TunnelOptions {
  readonly isMovable?: boolean;
}

export interface TunnelHandler extends ConnectionHandler {
  /** The node that has the client's socket stops, or no longer passes its clients on to this one. */
  onStale?(): void;
}

/** One end of a tunnel, with flow control in both directions. */
class TunnelEnd {
  readonly #runtime: Runtime;
  readonly #channel: Channel;
  handler: TunnelHandler | undefined;
  /** Set at the node that has the client's socket. */
  client: Connection | undefined;
  #onAnswer: ((answer: string | undefined) => void) | undefined;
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
    else if (kind === Kind.signIn) this.client?.signIn?.();
    else if (kind === Kind.keepAlive) this.client?.keepAlive?.();
    else if (kind === Kind.stale && frame[1] === GENTLY) this.handler?.release?.();
    else if (kind === Kind.stale) this.handler?.onStale?.();
    else if (kind === Kind.move) this.client?.move?.();
    else if (kind === Kind.suspend || kind === Kind.restore)
      void this.#answer(kind, frame.toString('utf8', 1));
    else if (kind === Kind.done) this.#onAnswer?.(frame.toString('utf8', 1));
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
    await waitUntil(this.#runtime, () => this.#hasRoom || this.#isClosed, { pollMs: POLL_MS });
  };

  readonly pause = (): void => this.#channel.send(Buffer.of(Kind.pause));
  readonly resume = (): void => this.#channel.send(Buffer.of(Kind.resume));
  readonly signIn = (): void => this.#channel.send(Buffer.of(Kind.signIn));
  readonly keepAlive = (): void => this.#channel.send(Buffer.of(Kind.keepAlive));
  readonly release = (): void => this.#channel.send(Buffer.of(Kind.stale, GENTLY));
  readonly move = (): void => this.#channel.send(Buffer.of(Kind.move));

  /** Undefined if the tunnel closes first. */
  async call(kind: number, argument = ''): Promise<string | undefined> {
    if (this.#isClosed) return undefined;
    return new Promise((resolve) => {
      this.#onAnswer = resolve;
      this.#sendText(kind, argument);
    });
  }

  async #answer(kind: number, argument: string): Promise<void> {
    const restore = async () => ((await this.handler?.restore?.(argument)) ? '' : undefined);
    const answer = await (kind === Kind.suspend ? this.handler?.suspend?.() : restore());
    if (answer === undefined) this.close();
    else if (!this.#isClosed) this.#sendText(Kind.done, answer);
  }

  #sendText(kind: number, text: string): void {
    this.#channel.send(Buffer.concat([Buffer.of(kind), Buffer.from(text)]));
  }

  /** Asks the leader to end the connection, and waits a while for that. */
  async handBack(): Promise<void> {
    if (!this.#isClosed) this.#channel.send(Buffer.of(Kind.stale));
    await waitUntil(this.#runtime, () => this.#isClosed, { pollMs: POLL_MS, timeoutMs: HAND_BACK_MS });
  }

  readonly close = (): void => {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#channel.close();
    this.#onAnswer?.(undefined);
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
  client: Connection,
  options: TunnelOptions,
): ConnectionHandler {
  client.pause();
  const opened = connecting.then(
    (channel) => {
      const { secure, host, peer, userAgent } = client;
      const opening: Opening = { ...options, secure, host, peer, userAgent, isMovable: 'move' in client };
      channel.send(Buffer.from(JSON.stringify(opening)));
      const end = new TunnelEnd(runtime, channel);
      end.handler = pipe(end, client);
      end.client = client;
      channel.onFrame(end.receive);
      client.resume();
      return { ...pipe(client, end), end };
    },
    () => void client.close(),
  );
  // The tunnel cannot tell when a Cassandra driver has finished its handshake, so it keeps young connections
  // open.
  const keptUntilMs = runtime.monotonicMs() + (options.api === 'cassandra' ? CQL_SETUP_MS : 0);
  let lingering: Promise<void> | undefined;
  return {
    linger() {
      const leftMs = keptUntilMs - runtime.monotonicMs();
      if (leftMs > 0) lingering ??= sleep(runtime, leftMs).then(() => client.close());
      // Only the leader can tell a MongoDB driver to retry.
      if (options.api === 'mongo')
        lingering ??= opened.then((tunnel) => tunnel?.end.handBack()).then(() => client.close());
      return lingering;
    },
    release: () => void opened.then((tunnel) => tunnel?.end.release()),
    suspend: () => opened.then((tunnel) => tunnel?.end.call(Kind.suspend)),
    restore: async (state) => (await (await opened)?.end.call(Kind.restore, state)) !== undefined,
    onData: (data, isText) => void opened.then((handler) => handler?.onData(data, isText)),
    onClose: () => void opened.then((handler) => handler?.onClose()),
  };
}

/** Undefined for a damaged frame. */
function readOpening(frame: Buffer): Opening | undefined {
  try {
    const opening: Opening = JSON.parse(frame.toString());
    return [opening.api, opening.host, opening.peer].every((text) => typeof text === 'string')
      ? opening
      : undefined;
  } catch {
    return undefined;
  }
}

/** The leader's end. */
export function serveTunnel(
  runtime: Runtime,
  channel: Channel,
  accept: (api: ApiName, client: Connection) => TunnelHandler | undefined,
): void {
  const end = new TunnelEnd(runtime, channel);
  channel.onFrame((frame) => {
    if (end.handler !== undefined) return end.receive(frame);
    const opening = readOpening(frame);
    if (opening === undefined) return end.close();
    const { api, isMovable, ...client } = opening;
    const { write, drained, pause, resume, close, signIn, keepAlive } = end;
    const connection = { ...client, write, drained, pause, resume, close, signIn, keepAlive };
    end.handler = accept(api, isMovable ? { ...connection, move: end.move } : connection);
    if (end.handler === undefined) close();
  });
}
