import type { AnonymousConnections } from '../net/anonymous-connections.ts';
import type { Connection, ConnectionHandler } from '../net/connection.ts';
import type { ServedCertificate } from '../tls/listener-tls.ts';

/** A fully buffered HTTP request. Header names are lower-case, as in node:http. */
export interface HttpRequest {
  readonly method: string;
  /** The raw request target, percent escapes and all, starting with '/'. */
  readonly target: string;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: Buffer;
  /** Whether the connection uses TLS. */
  readonly secure: boolean;
  /** The client's IP address; absent for a request made within the process. */
  readonly peer?: string;
  /** The request has several Host headers, of which `headers` holds the first. */
  readonly repeatsHost?: boolean;
  /** The request line says HTTP/1.0. */
  readonly isHttp10?: boolean;
}

export interface HttpResponse {
  readonly status: number;
  /** Flat name, value, name, value … list: node:http writes it without a look-up per header. */
  readonly headers: readonly string[];
  readonly body: Uint8Array | string | undefined;
  /** Called at most once, when the server is done with `body`. Not called if the connection closes first. */
  readonly onSent?: () => void;
  /** Closes the connection after this response, and announces that in the response. */
  readonly isLast?: boolean;
  /** Closes the connection at once, and sends nothing; see `droppedResponse`. */
  readonly isDropped?: boolean;
}

/** Never rejects: failures are returned as error responses. */
export type HttpHandler = (request: HttpRequest) => Promise<HttpResponse> | HttpResponse;

/** The status of a request rejected before the handler: malformed, timed out, body or header too large. */
export type HttpRefusal = 400 | 408 | 413 | 431;

export interface HttpListener {
  readonly port: number;
  /** Graceful shutdown: stops accepting, closes idle connections and completes in-flight requests. */
  close(): Promise<void>;
}

/** Where the requests of one connection go. */
export interface RequestSink {
  readonly handler: HttpHandler;
  readonly bodyBytesMax: number;
  /** The client's IP address. */
  readonly peer: string;
}

/** Another protocol that carries requests to a listener's handler, on the same port and only over TLS. */
export interface SecondProtocol {
  /** Whether a connection that begins with these bytes speaks it; undefined asks for more bytes. */
  recognize(first: Buffer): boolean | undefined;
  /** When the listener closes, it calls `linger` of the returned handler. */
  accept(connection: Connection, sink: RequestSink): ConnectionHandler;
  /** A client that did not ask for HTTP (ALPN) left right after the TLS handshake. */
  onAbandoned?(peer: string): void;
}

export interface HttpListenOptions {
  readonly host: string;
  /** 0 picks a free port. */
  readonly port: number;
  readonly handler: HttpHandler;
  /** If set, the same port also accepts TLS, detected by the first byte. */
  readonly tls?: ServedCertificate;
  /**
   * The refusal, if any, of a client that the listener does not serve. It is asked only until the connection
   * has signed in, so later requests do not pay for it.
   */
  readonly screen?: ((request: HttpRequest) => HttpResponse | undefined) | undefined;
  /** Whether a response proves that its client has signed in. Without it, connections stay anonymous. */
  readonly provesSignIn?: ((response: HttpResponse) => boolean) | undefined;
  /** Default: the process's shared pool. */
  readonly anonymous?: AnonymousConnections | undefined;
  /** IPv4 addresses or ranges of load balancers whose connections begin with a PROXY header. */
  readonly proxies?: readonly string[] | undefined;
  /** The request body limit in bytes. Larger bodies get 413 without being read in full. */
  readonly bodyBytesMax: number;
  /** A higher limit for the body of one request, or undefined. */
  readonly largeBodyBytesMax?: (head: Pick<HttpRequest, 'target' | 'headers'>) => number | undefined;
  /** False leaves every connection to `node:http`; see plain-connections.ts. */
  readonly fastPath?: boolean | undefined;
  readonly secondProtocol?: SecondProtocol | undefined;
  /** Builds the response to a request rejected before the handler; the default has a plain JSON body. */
  readonly refuse?: (status: HttpRefusal) => HttpResponse;
}
