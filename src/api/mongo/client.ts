import type { Throughput } from '../../resource/index.ts';
import type { ApiKey } from '../protocol/index.ts';
import type { ScramChallenge } from './wire/scram.ts';

/** The state of one connection. */
export interface Client {
  /** Set by a copy: the throughput of a collection that its `create` makes, which has no field for one. */
  readonly throughput?: Throughput | undefined;
  /** Set for a statement that `--strict` does not check. */
  readonly isLenient?: boolean | undefined;
  readonly id: number;
  readonly host: string;
  readonly peer: string;
  appName?: string | undefined;
  /** The key that the client authenticated with. A user has an empty one, and `userId`. */
  key?: ApiKey | undefined;
  userId?: string | undefined;
  /** For a user's command from another node: the revision of the account that the sender had. */
  readonly revision?: number;
  /** Set if another node or API has already authenticated the client. */
  readonly isVouchedFor?: true;
  /** The region that the client talks to, if that has forwarded its command. */
  readonly region?: string;
  challenge?: ScramChallenge | undefined;
  skipsEmptyExchange?: boolean;
  isClosed?: boolean;
  lastRequest?: RequestStatistics;
}

/** What the node that has run a command tells the node that has the connection. */
export interface RequestStatistics {
  readonly name: string;
  readonly charge: number;
  readonly durationMs: number;
  /** That of the command, of its first failed statement, or of its write concern. */
  readonly error?: { readonly code: number; readonly message: string } | undefined;
  readonly isByKey?: boolean | undefined;
  /** The command has waited for new documents on purpose. */
  readonly isAwaiting?: boolean | undefined;
}
