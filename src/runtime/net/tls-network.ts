import { X509Certificate } from 'node:crypto';
import { connect, type TLSSocket } from 'node:tls';
import { terminateTls } from '../tls/listener-tls.ts';
import { anonymousOf, processAnonymousConnections } from './anonymous-connections.ts';
import { checkProof, proveCertificate, type Side } from './certificate-proof.ts';
import type { Network } from './network.ts';
import { parseAddress, TcpChannel, TcpNetworkError } from './node-network.ts';
import { listenTcp } from './tcp-listener.ts';

/** PEM texts: the cluster's authority, and this member's certificate and key. */
export interface MutualTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** Certificates whose validity began before this time, in Unix milliseconds, are revoked. */
  readonly revokedBeforeMs?: number | undefined;
}

/** The name in every node's certificate. Membership is proved by the authority, not by a host name. */
export const NODE_TLS_NAME = 'node.orrery.internal';
const HANDSHAKE_TIMEOUT_MS = 5_000;
const KEEP_ALIVE_DELAY_MS = 10_000;
/** The application protocol (ALPN) of peers that take a renewed certificate on an open channel. */
const RENEWS = 'orrery-renewal';
const RENEWAL_POLL_MS = 250;
/** Between such peers, an empty frame announces a proof. Two in a row stand for an empty frame. */
const ESCAPE = Buffer.alloc(0);

/**
 * Frames over TLS 1.3. Both sides must show a certificate signed by `credentials.ca`. Each new connection
 * reads `cert` and `key` again, so the caller may renew them. Open channels then show the new certificate
 * too, and so outlive the revocation of the old one.
 */
export function createTlsNetwork(credentials: MutualTls): Network {
  const options = {
    ca: credentials.ca,
    minVersion: 'TLSv1.3' as const,
    rejectUnauthorized: true,
    ALPNProtocols: [RENEWS],
  };
  const renewals = new Renewals(credentials);
  const channelOf = (socket: TLSSocket, side: Side): TlsChannel => {
    const channel = new TlsChannel(
      socket.setNoDelay().setKeepAlive(true, KEEP_ALIVE_DELAY_MS),
      credentials,
      side,
    );
    if (socket.alpnProtocol === RENEWS && socket.getX509Certificate() !== undefined)
      socket.once('close', renewals.follow(channel));
    return channel;
  };
  return {
    connect: (address) =>
      new Promise((resolve, reject) => {
        const { cert, key } = credentials;
        const socket = connect({
          ...options,
          cert,
          key,
          ...parseAddress(address),
          servername: NODE_TLS_NAME,
        });
        const giveUp = () => socket.destroy(new TcpNetworkError(`no answer from ${address}`));
        const timer = setTimeout(giveUp, HANDSHAKE_TIMEOUT_MS).unref();
        socket.on('error', reject).once('secureConnect', () => {
          clearTimeout(timer);
          resolve(channelOf(socket, 'caller'));
        });
      }),
    async listen(address, accept) {
      const serverOptions = { ...options, requestCert: true, handshakeTimeout: HANDSHAKE_TIMEOUT_MS };
      const serveTls = terminateTls(credentials, serverOptions, (socket, carrier) => {
        anonymousOf(carrier)?.leave();
        accept(channelOf(socket, 'listener'));
      });
      const { port, close } = await listenTcp(parseAddress(address), (socket) => {
        processAnonymousConnections().admit(socket);
        serveTls(socket);
      });
      return { address: address.replace(/\d+$/, String(port)), close };
    },
  };
}

/** Tells the open channels when the certificate has changed. */
class Renewals {
  readonly #credentials: MutualTls;
  readonly #channels = new Set<TlsChannel>();
  #known = { cert: '', sinceMs: 0 };
  #timer: NodeJS.Timeout | undefined;

  constructor(credentials: MutualTls) {
    this.#credentials = credentials;
  }

  /** Returns the function that forgets the channel. */
  follow(channel: TlsChannel): () => void {
    if (this.#channels.size === 0) this.#timer = setInterval(this.#look, RENEWAL_POLL_MS).unref();
    this.#channels.add(channel);
    // The certificate may have changed during the handshake.
    channel.renew(this.#known.sinceMs);
    return () => {
      this.#channels.delete(channel);
      if (this.#channels.size === 0) clearInterval(this.#timer);
    };
  }

  readonly #look = (): void => {
    const { cert } = this.#credentials;
    if (cert === this.#known.cert) return;
    this.#known = { cert, sinceMs: Date.parse(new X509Certificate(cert).validFrom) };
    for (const channel of this.#channels) channel.renew(this.#known.sinceMs);
  };
}

/**
 * Sends the frames of one event loop turn together: each write costs a TLS record and a system call. It
 * checks for revocation at each frame, so that it also ends if it was open before.
 */
class TlsChannel extends TcpChannel {
  readonly #socket: TLSSocket;
  readonly #credentials: MutualTls;
  readonly #side: Side;
  /** When the validity began of the certificate that each end has shown last. */
  #peerSinceMs: number;
  #ownSinceMs: number;
  #isEscaped = false;

  constructor(socket: TLSSocket, credentials: MutualTls, side: Side) {
    super(socket, side);
    this.#socket = socket;
    this.#credentials = credentials;
    this.#side = side;
    this.#peerSinceMs = Date.parse(socket.getPeerCertificate().valid_from);
    this.#ownSinceMs = Date.parse(Object(socket.getCertificate()).valid_from);
  }

  /** Shows the current certificate, which is valid from `sinceMs`, unless the peer knows it. */
  renew(sinceMs: number): void {
    if (sinceMs <= this.#ownSinceMs || this.#socket.destroyed) return;
    this.#ownSinceMs = sinceMs;
    super.send(ESCAPE);
    super.send(proveCertificate(this.#socket, this.#side, this.#credentials));
  }

  #endIfRevoked(): boolean {
    if (this.#peerSinceMs >= (this.#credentials.revokedBeforeMs ?? 0)) return false;
    this.#socket.destroy();
    return true;
  }

  #takeProof(proof: Buffer): void {
    const sender = this.#side === 'caller' ? 'listener' : 'caller';
    // A certificate that fails here, as one from a clock that is ahead, leaves the earlier one in force.
    this.#peerSinceMs = checkProof(this.#socket, sender, this.#credentials.ca, proof) ?? this.#peerSinceMs;
  }

  override onFrame(handler: (frame: Buffer) => void): void {
    const renews = this.#socket.alpnProtocol === RENEWS;
    super.onFrame((frame) => {
      const wasEscaped = this.#isEscaped;
      this.#isEscaped = renews && !wasEscaped && frame.length === 0;
      if (wasEscaped && frame.length > 0) this.#takeProof(frame);
      else if (!this.#isEscaped && !this.#endIfRevoked()) handler(frame);
    });
  }

  override send(frame: Uint8Array): void {
    if (this.#endIfRevoked()) return;
    if (this.#socket.writableCorked === 0) {
      this.#socket.cork();
      setImmediate(() => this.#socket.uncork());
    }
    if (frame.length === 0 && this.#socket.alpnProtocol === RENEWS) super.send(ESCAPE);
    super.send(frame);
  }
}
