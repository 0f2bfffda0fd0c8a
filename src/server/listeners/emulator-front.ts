/** What the global endpoint adds for containers and test libraries: health probes and mapped ports. */
import type { HttpHandler, HttpRequest, HttpResponse } from '../../runtime/index.ts';

export interface EmulatorFrontOptions {
  /** The PEM text that clients have to trust. */
  readonly trusted: () => string;
  /** Announce every region at the address that the client used, also when the port is not mapped. */
  readonly singleEndpoint: boolean;
  /** The port on which the global endpoint listens. */
  readonly port: () => number | undefined;
  readonly managementPort?: () => number | undefined;
  readonly publicUrl?: string | undefined;
  /** `/_explorer/index.html` answers 200: a health check must not be sent to an unpublished port. */
  readonly hasExplorerPage?: boolean;
  readonly isReady: () => boolean;
}

const PROBE = /^\/(_explorer\/emulator\.pem|ready|alive)(?:\?|$)/;
const NODE_PROBE = /^\/(warm|writable)(?:\?|$)/;
const EXPLORER = /^\/_explorer(\/(index\.html)?)?(?:\?|$)/;
const ACCOUNT = /^\/+(?:\?|$)/;

type Probes = Pick<EmulatorFrontOptions, 'isReady' | 'trusted'> & {
  /** Only a cluster's node has `GET /warm` and `GET /writable`. */
  readonly isWarm?: (() => boolean) | undefined;
  readonly isWritable?: (() => boolean) | undefined;
  /** Fails every probe, whichever of them a load balancer uses. */
  readonly isStopping?: () => boolean;
};

/** Adds only the health probes and the certificate. */
export function withProbes(handle: HttpHandler, options: Probes): HttpHandler {
  const { isWarm, isWritable } = options;
  return (request) => {
    if (request.method !== 'GET') return handle(request);
    const name = NODE_PROBE.exec(request.target)?.[1];
    const isReady = name === 'warm' ? isWarm : isWritable;
    if (name !== undefined && isReady !== undefined) return answerProbe(name, { ...options, isReady });
    const probe = PROBE.exec(request.target)?.[1];
    return probe === undefined ? handle(request) : answerProbe(probe, options);
  };
}

/** Wraps the handler of the global endpoint. */
export function withEmulatorFront(handle: HttpHandler, options: EmulatorFrontOptions): HttpHandler {
  return (request) => {
    if (request.method !== 'GET' && request.method !== 'HEAD') return handle(request);
    const probe = PROBE.exec(request.target)?.[1];
    if (probe !== undefined) return answerProbe(probe, options);
    const location = consoleAddress(request, options);
    if (
      location !== undefined &&
      options.hasExplorerPage &&
      request.target.startsWith('/_explorer/index.html')
    ) {
      const headers = ['content-type', 'text/plain', 'refresh', `0; url=${location}`];
      return { status: 200, headers, body: `The console is at ${location}\n` };
    }
    if (location !== undefined) return { status: 302, headers: ['location', location], body: '' };
    const address = ACCOUNT.test(request.target) ? soleAddress(request, options) : undefined;
    if (address === undefined) return handle(request);
    return Promise.resolve(handle(request)).then((response) => announceAt(address, response));
  };
}

/** The console's address, if the request is for the emulator's explorer or is a browser's visit. */
function consoleAddress(
  { target, headers, secure }: HttpRequest,
  options: EmulatorFrontOptions,
): string | undefined {
  if (headers.authorization !== undefined) return undefined;
  // Java's HTTP client accepts text/html by default, and health checks with it expect the 401.
  const isVisit = ACCOUNT.test(target) && headers.accept?.includes('application/xhtml+xml');
  const port = isVisit || EXPLORER.test(target) ? options.managementPort?.() : undefined;
  const origin = `${secure ? 'https' : 'http'}://${headers.host ?? ''}`;
  if (port === undefined || !URL.canParse(origin)) return undefined;
  if (options.publicUrl !== undefined) return `${options.publicUrl}/`;
  const { protocol, hostname } = new URL(origin);
  return `${protocol}//${hostname}:${port}/`;
}

function answerProbe(probe: string, { isReady, isStopping, trusted }: Probes): HttpResponse {
  const headers = ['content-type', 'application/json'];
  if (isStopping?.()) return { status: 503, headers, body: '{"status":"stopping"}' };
  if (probe !== 'alive' && !isReady()) return { status: 503, headers, body: '{"status":"starting"}' };
  if (!probe.endsWith('.pem')) return { status: 200, headers, body: JSON.stringify({ status: probe }) };
  return { status: 200, headers: ['content-type', 'application/x-pem-file'], body: trusted() };
}

/** The address that the client used, if the regional ports may be out of its reach. */
function soleAddress({ secure, headers }: HttpRequest, options: EmulatorFrontOptions): URL | undefined {
  const text = `${secure ? 'https' : 'http'}://${headers.host ?? ''}`;
  if (!URL.canParse(text)) return undefined;
  const address = new URL(text);
  const port = Number(address.port || (secure ? 443 : 80));
  return options.singleEndpoint || port !== options.port() ? address : undefined;
}

function announceAt(address: URL, response: HttpResponse): HttpResponse {
  const text = Buffer.from(response.body ?? '').toString();
  if (response.status !== 200 || !text.startsWith('{')) return response;
  const account = JSON.parse(text, (name, value) =>
    name === 'databaseAccountEndpoint' ? `${address.origin}/` : value,
  );
  return { ...response, body: JSON.stringify({ ...account, _rid: address.host }) };
}
