/**
 * The framed transport between regions. A channel delivers whole frames in order or closes; frames in flight
 * at that point may be lost. Fault injection (see replication's links) may also drop, delay, duplicate or
 * reorder frames, so protocols on a channel use sequence numbers.
 */
export interface Network {
  /** Rejects if no listener is reachable at `address`. */
  connect(address: string): Promise<Channel>;
  /** Calls `accept` for each incoming channel. `address` may use port 0; the result has the bound port. */
  listen(address: string, accept: (channel: Channel) => void): Promise<NetworkListener>;
}

export interface NetworkListener {
  readonly address: string;
  close(): Promise<void>;
}

export interface Channel {
  /** Frames over TCP are at most 1 GiB. Sending on a closed channel does nothing. */
  send(frame: Uint8Array): void;
  /** Bytes accepted by `send` but not yet transmitted to the peer; senders use it for backpressure. */
  readonly queuedBytes: number;
  /** Bytes received of an incomplete frame: on a slow network, the only liveness signal. */
  readonly arrivingBytes: number;
  /** The channel's owner sets the handler once, before the next event; earlier frames are buffered. */
  onFrame(handler: (frame: Buffer) => void): void;
  onClose(handler: () => void): void;
  close(): void;
}
