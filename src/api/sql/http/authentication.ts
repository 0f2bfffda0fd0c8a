import { createHmac, createSecretKey, type KeyObject } from 'node:crypto';
import { DatabaseError } from '../../../errors/index.ts';
import type { HttpRequest, Runtime } from '../../../runtime/index.ts';
import type { Route } from './route.ts';
import { VerifiedSignatures } from './verified-signatures.ts';

/** The account's keys in base64. A read-only key permits only requests that change nothing. */
export interface AccountKeys {
  readonly primary: string;
  readonly secondary?: string;
  readonly primaryReadOnly?: string;
  readonly secondaryReadOnly?: string;
}

/** The rights of an account key, or a resource token that `authorize` has yet to verify against `keys`. */
export type Grant = 'all' | 'read' | { readonly resourceToken: string; readonly keys: readonly string[] };

/** Percent-encoded or not; the signature is base64url, which needs no escapes. */
const RESOURCE_TOKEN = /^type(?:=|%3d)resource(?:&|%26)ver(?:=|%3d)1\.0(?:&|%26)sig(?:=|%3d)(.*)$/i;

const MASTER_PREFIX = /type(?:=|%3d)master(?:&|%26)ver(?:=|%3d)1(?:\.|%2e)0(?:&|%26)sig(?:=|%3d)/iy;
const PERCENT = 0x25;

const BEARER_TOKEN = /^type(?:=|%3d)aad(?:&|%26)ver(?:=|%3d)1\.0(?:&|%26)sig(?:=|%3d)(.*)$/i;

/** The Entra token that the request carries in place of a signature, if any. */
export function bearerTokenOf({ headers: { authorization } }: HttpRequest): string | undefined {
  return typeof authorization === 'string' ? BEARER_TOKEN.exec(authorization)?.[1] : undefined;
}

/** Clients whose clock differs more than this from ours are refused. */
const SKEW_MS_MAX = 15 * 60_000;

interface SigningKey {
  readonly secret: KeyObject;
  readonly grant: Grant;
  /** In base64. */
  readonly key: string;
}

/**
 * Checks the master-key signature of requests.
 *
 * A signature stays valid until the keys change, so a verified one is cached with everything that went into
 * it, and only the date is checked each time.
 */
export class Authentication {
  readonly #runtime: Pick<Runtime, 'nowMs'>;
  readonly #keys: () => AccountKeys;
  readonly #verified = new VerifiedSignatures();
  #keysInUse: AccountKeys | undefined;
  #signingKeys: readonly SigningKey[] = [];
  #lastDate = '';
  #lastDateMs = Number.NaN;

  /** `keys` is called on each request. It must return a new object exactly when the keys have changed. */
  constructor(runtime: Pick<Runtime, 'nowMs'>, keys: () => AccountKeys) {
    this.#runtime = runtime;
    this.#keys = keys;
  }

  /**
   * The rights of the request's signer.
   * @throws DatabaseError `Unauthorized` without a valid signature, `Forbidden` when its date is too far off.
   */
  check(request: HttpRequest, route: Route): Grant {
    const { headers } = request;
    const authorization = headers.authorization;
    if (typeof authorization !== 'string' || authorization === '') throw missing();
    const resourceToken = RESOURCE_TOKEN.exec(authorization)?.[1];
    if (resourceToken !== undefined) {
      const { primary, secondary = primary } = this.#keys();
      return { resourceToken, keys: [primary, secondary] };
    }
    return this.#signer(request, route, authorization).grant;
  }

  /** The key that signed a request that `check` has accepted; the primary key if it carries a token. */
  signerOf(request: HttpRequest, route: Route): string {
    const authorization = String(request.headers.authorization);
    const isToken = RESOURCE_TOKEN.test(authorization) || BEARER_TOKEN.test(authorization);
    return isToken ? this.#keys().primary : this.#signer(request, route, authorization).key;
  }

  #signer(request: HttpRequest, route: Route, authorization: string): SigningKey {
    const { headers } = request;
    const date = headers['x-ms-date'] ?? headers.date;
    if (typeof date !== 'string') {
      // Other kinds of token carry no date. This throws the more specific error for them first.
      signatureStart(authorization);
      throw undated();
    }
    this.#refreshKeys();
    const isStandard = headers['x-ms-date'] === undefined;
    const texts = [date, request.target, request.method, isStandard ? 'date' : '', authorization];
    let signer = this.#verified.signerOf(texts);
    if (signer < 0) {
      signer = this.#verify({ request, route, date, isStandard }, authorization);
      this.#verified.add(texts, signer);
    }
    this.#checkDate(date);
    return this.#signingKeys[signer] as SigningKey;
  }

  #refreshKeys(): void {
    const keys = this.#keys();
    if (keys === this.#keysInUse) return;
    this.#keysInUse = keys;
    this.#verified.clear();
    this.#signingKeys = [
      ...[keys.primary, keys.secondary].flatMap((key) => signingKey(key, 'all')),
      ...[keys.primaryReadOnly, keys.secondaryReadOnly].flatMap((key) => signingKey(key, 'read')),
    ];
  }

  /** Returns the signer's place among the signing keys. */
  #verify(signed: SignedRequest, authorization: string): number {
    const start = signatureStart(authorization);
    const payloads = payloadsOf(signed);
    for (const payload of payloads) {
      const signer = this.#signingKeys.findIndex(({ secret }) =>
        endsWithText(authorization, start, createHmac('sha256', secret).update(payload).digest('base64')),
      );
      if (signer >= 0) return signer;
    }
    if (/%(?![\da-f]{2})/i.test(authorization)) throw malformed(authorization);
    throw new DatabaseError(
      'Unauthorized',
      "The input authorization token can't serve the request. " +
        'Please check that the expected payload is built as per the protocol, ' +
        'and check the key being used. ' +
        'Server used the following payload to sign: ' +
        `'${payloads[0]}'`,
    );
  }

  #checkDate(date: string): void {
    if (date !== this.#lastDate) {
      this.#lastDate = date;
      this.#lastDateMs = Date.parse(date);
    }
    if (Number.isNaN(this.#lastDateMs)) throw undated();
    const now = this.#runtime.nowMs();
    if (Math.abs(now - this.#lastDateMs) <= SKEW_MS_MAX) return;
    const text = (ms: number) => new Date(ms).toUTCString();
    throw new DatabaseError(
      'Forbidden',
      'The authorization token is not valid at the current time. Please create another token and retry ' +
        `(token start time: ${text(this.#lastDateMs - SKEW_MS_MAX)}, token expiry time: ` +
        `${text(this.#lastDateMs + SKEW_MS_MAX)}, current server time: ${text(now)}).`,
    );
  }
}

interface SignedRequest {
  readonly request: HttpRequest;
  readonly route: Route;
  readonly date: string;
  /** The date comes from the standard `Date` header, which has another line in the signed text. */
  readonly isStandard: boolean;
}

/** The texts that a client may have signed for this request, the usual one first. */
function payloadsOf({ request, route, date, isStandard }: SignedRequest): string[] {
  const verb = request.method.toLowerCase();
  const dates = isStandard ? `\n${date.toLowerCase()}\n` : `${date.toLowerCase()}\n\n`;
  const payload = (type: string, link: string) => `${verb}\n${type}\n${link}\n${dates}`;
  const payloads = [payload(route.type, route.link)];
  if (route.alternativeType !== route.type) payloads.push(payload(route.alternativeType, route.link));
  const rid = route.link.slice(route.link.lastIndexOf('/') + 1).toLowerCase();
  // Clients that address by rid sign only the last rid, in lower case. For a feed that is its owner's rid.
  if (rid !== route.link && rid.endsWith('=')) payloads.push(payload(route.type, rid));
  return payloads;
}

function signingKey(key: string | undefined, grant: Grant): SigningKey[] {
  return key === undefined ? [] : [{ secret: createSecretKey(Buffer.from(key, 'base64')), grant, key }];
}

/**
 * Whether `text`, percent-encoded or not, spells `expected` from `start` on. The time does not depend on
 * `expected`. It compares strings, because getting a digest as a Buffer costs more than the whole computation
 * of one as a string.
 */
function endsWithText(text: string, start: number, expected: string): boolean {
  let difference = 0;
  let at = start;
  for (let place = 0; place < expected.length; place++) {
    let code = text.charCodeAt(at++);
    if (code === PERCENT) {
      code = Number(`0x${text.slice(at, at + 2)}`);
      at += 2;
    }
    difference |= code ^ expected.charCodeAt(place);
  }
  return difference === 0 && at === text.length;
}

/** Where the signature begins in an authorization header that is percent-encoded or not. */
function signatureStart(authorization: string): number {
  MASTER_PREFIX.lastIndex = 0;
  if (MASTER_PREFIX.test(authorization)) return MASTER_PREFIX.lastIndex;
  const type = /^type(?:=|%3d)(aad|sas)(?:&|%26)/i.exec(authorization)?.[1]?.toLowerCase();
  throw type === 'aad' || type === 'sas' ? unsupported(type) : malformed(authorization);
}

function missing(): DatabaseError {
  return new DatabaseError(
    'Unauthorized',
    'Required Header authorization is missing. Ensure a valid Authorization token is passed.',
  );
}

function undated(): DatabaseError {
  return new DatabaseError(
    'Unauthorized',
    "The input date header is missing or not in RFC 1123 form. Please pass the header 'x-ms-date' or 'date'.",
  );
}

function malformed(authorization: string): DatabaseError {
  const shown = authorization.slice(0, 40);
  return new DatabaseError(
    'Unauthorized',
    `The format of value '${shown}' for HTTP header 'authorization' is invalid.`,
  );
}

const TOKEN_KINDS = {
  aad: 'Microsoft Entra tokens',
  sas: 'Shared access tokens',
} as const;

function unsupported(type: keyof typeof TOKEN_KINDS): DatabaseError {
  return new DatabaseError(
    'Unauthorized',
    `${TOKEN_KINDS[type]} are not accepted by this server: sign the request with an account key.`,
  );
}
