/** An account's current keys and access settings, as one process applies them. */

import {
  type AccountKeySet,
  type Directory,
  deriveSecret,
  fingerprint,
  KEY_KINDS,
  type KeyKind,
  keysOf,
  type Security,
  securityOf,
} from '../../account/index.ts';
import type { AccessControl } from '../../api/protocol/index.ts';
import { type Settings, sameSecret } from '../../base/index.ts';
import { WELL_KNOWN_KEY } from '../../config/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { addressMatcher, isLoopback, ownAddresses, type Runtime } from '../../runtime/index.ts';
import type { Tokens } from './tokens.ts';

export interface AccountAccessOptions {
  readonly runtime: Runtime;
  readonly directory: Pick<Directory, 'state' | 'execute'>;
  /** Holds the root key, from which the account's keys derive. */
  readonly keys: { readonly primary: string };
  readonly settings?: Settings | undefined;
}

interface Derived {
  readonly security: Security;
  readonly keys: AccountKeySet;
  readonly admits: (address: string) => boolean;
}

export class AccountAccess implements AccessControl {
  /** The root key is the well-known one, so the server is for development. */
  readonly isKeyPublic: boolean;
  readonly #options: AccountAccessOptions;
  #derived: Derived | undefined;
  #issuer: Settings['issuer'];
  #tokens: Promise<Tokens> | undefined;

  constructor(options: AccountAccessOptions) {
    this.#options = options;
    this.#issuer = options.settings?.issuer;
    this.isKeyPublic = options.keys.primary === WELL_KNOWN_KEY;
  }

  get security(): Security {
    return securityOf(this.#options.directory.state);
  }

  /** Returns the same object until an access setting changes. */
  readonly keys = (): AccountKeySet => this.#current().keys;

  readonly admits = (address: string | undefined): boolean =>
    address === undefined || this.#current().admits(address);

  /** A secret that every process of the account can derive, and that outlasts key rotation. */
  secret(purpose: string): string {
    return deriveSecret(this.#options.directory.state, this.#options.keys.primary, purpose);
  }

  fingerprint(key: string): string {
    return fingerprint(this.#options.directory.state, key);
  }

  async regenerate(kind: KeyKind): Promise<void> {
    const { runtime, directory, keys } = this.#options;
    const generation = { salt: runtime.uuid(), atMs: runtime.nowMs(), root: this.fingerprint(keys.primary) };
    await directory.execute({ kind: 'changeSecurity', security: { keys: { [kind]: generation } } });
  }

  /** The token with which the resource provider calls the SQL API. */
  get providerToken(): string {
    return Buffer.from(this.secret('provider'), 'base64').toString('base64url');
  }

  isProviderToken(token: string): boolean {
    // A JWT has dots, and needs no derivation to be told apart.
    return !token.includes('.') && sameSecret(token, this.providerToken);
  }

  /** Which of the current keys has this fingerprint, if any. */
  kindOfFingerprint(given: string): KeyKind | undefined {
    return KEY_KINDS.find((kind) => this.fingerprint(this.keys()[kind]) === given);
  }

  /** The development issuer. Tenants share that of the default account. */
  get issuer(): NonNullable<Settings['issuer']> {
    this.#issuer ??= {
      secret: this.secret('issuer'),
      hasKey: (given) => this.kindOfFingerprint(given) !== undefined,
    };
    return this.#issuer;
  }

  /** Loads the JWT library at the first token. */
  tokens(): Promise<Tokens> {
    const { runtime, settings } = this.#options;
    this.#tokens ??= import('./tokens.ts').then(
      ({ Tokens }) => new Tokens(runtime, this.issuer.secret, settings?.oidc),
    );
    return this.#tokens;
  }

  async principalsOf(token: string): Promise<readonly string[] | 'any'> {
    if (this.#options.settings?.acceptAnyToken) return 'any';
    const { principal, groups, key } = await (await this.tokens()).verify(token, 'data');
    if (key !== undefined && !this.issuer.hasKey(key))
      throw new DatabaseError('Unauthorized', 'The key that obtained this token was regenerated.');
    return [principal, ...groups];
  }

  #current(): Derived {
    const { security } = this;
    if (this.#derived?.security !== security) {
      const keys = keysOf(this.#options.directory.state, this.#options.keys.primary);
      this.#derived = { security, keys, admits: this.#firewall(security) };
    }
    return this.#derived;
  }

  #firewall({ isPublic, ipRules }: Security): Derived['admits'] {
    if (isPublic && ipRules.length === 0) return () => true;
    const isListed = isPublic ? addressMatcher(ipRules) : isLoopback;
    if (!this.#options.settings?.isBehindProxy) return isListed;
    const isOwn = ownAddresses();
    return (address) => isOwn(address) || isListed(address);
  }
}
