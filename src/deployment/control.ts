/** What the parent asks of a region's process, and what that process is told at birth. */

import type { BackupRequest, RegionMetrics, RegionStatus } from '../api/management/index.ts';
import type { Settings } from '../base/index.ts';
import type { StartOptions } from '../config/index.ts';
import type { UnservedCounts } from '../engine/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { SlowOperation } from '../monitor/index.ts';
import type { LocalRegionOptions, RegionAddresses } from '../region/index.ts';
import type { LinkFault, ListedLinkFault } from '../replication/index.ts';
import type { Caller, Channel, Network } from '../runtime/index.ts';
import type { ApiListenOptions, ApiPorts } from './api-listeners.ts';
import type { ClockError } from './fault-registry.ts';
import type { LoggingOptions } from './logging.ts';

/** One line of JSON on the child's standard input. */
export interface RegionProcessConfig {
  readonly region: string;
  readonly paths: LocalRegionOptions['paths'];
  /** Where the parent serves the directory, and where it waits for the child's control channel. */
  readonly directoryAddress: string;
  readonly controlAddress: string;
  /** Of a worker: where it exchanges shard calls with the region's first process. */
  readonly callsAddress?: string;
  /** Of the network between the processes. It must not get into arguments, which all users can read. */
  readonly networkSecret: string;
  readonly host: string;
  /** 0: any free one, told in the answer to `open`. */
  readonly port: number;
  readonly tls: { readonly key: string; readonly cert: string };
  readonly apis: ApiListenOptions;
  readonly keys: LocalRegionOptions['keys'];
  readonly operationTimeoutMs: number;
  readonly settings: Settings;
  readonly logging: LoggingOptions;
  /** Between regions. */
  readonly latency: StartOptions['latency'];
  /** The script of the processes, and how many each region has. */
  readonly entry: string;
  readonly shards: number;
  /** Only for a worker: its shard, and where it listened before a restart. */
  readonly shard?: number;
  readonly listenAddresses?: RegionAddresses | undefined;
}

export type ControlRequest =
  /** Opens the region, which may take long. */
  | { readonly kind: 'open'; readonly faults: readonly ListedLinkFault[]; readonly clock: ClockError }
  /** Takes the region's port. */
  | { readonly kind: 'listen' }
  /** Lets clients in. */
  | { readonly kind: 'admit' }
  /** Where everybody listens now: for the other regions, and for clients. */
  | { readonly kind: 'places'; readonly places: readonly RegionLocation[] }
  | { readonly kind: 'add-fault'; readonly id: string; readonly fault: LinkFault }
  | { readonly kind: 'remove-fault'; readonly id: string }
  | { readonly kind: 'clock'; readonly error: ClockError }
  | { readonly kind: 'status' }
  | { readonly kind: 'metrics' }
  | { readonly kind: 'unserved' }
  | { readonly kind: 'slow' }
  | { readonly kind: 'collect' }
  | { readonly kind: 'backup'; readonly request: BackupRequest }
  | { readonly kind: 'close' };

export interface RegionLocation {
  readonly region: string;
  readonly port: number;
  readonly apiPorts: ApiPorts;
  /** Where the global ports forward to. */
  readonly globalApiPorts: ApiPorts;
  readonly addresses: RegionAddresses;
  /** The addresses of the shards from 1 on. */
  readonly workers?: readonly RegionAddresses[];
}

export type ControlResult =
  | { readonly kind: 'place'; readonly place: RegionLocation }
  | { readonly kind: 'status'; readonly status: RegionStatus }
  | { readonly kind: 'metrics'; readonly metrics: RegionMetrics }
  | { readonly kind: 'unserved'; readonly counts: UnservedCounts }
  | { readonly kind: 'slow'; readonly operations: readonly SlowOperation[] }
  | { readonly kind: 'bytes'; readonly base64: string }
  | { readonly kind: 'opened'; readonly addresses: RegionAddresses | undefined }
  | { readonly kind: 'done' }
  /** See RegionDamagedError; the process ends after it. */
  | { readonly kind: 'damaged'; readonly finding: string }
  /** `cause` is there when the region's port could not be opened. */
  | { readonly kind: 'failed'; readonly message: string; readonly cause?: PortFailure | undefined };

/** What the system says of a port that it does not give. */
export interface PortFailure {
  /** EADDRINUSE, EACCES … */
  readonly code: string;
  readonly port: number;
}

/** @throws DatabaseError when the child says that it failed, NoResponseError when it says nothing. */
export async function ask(
  control: Caller,
  question: ControlRequest,
  timeoutMs: number,
): Promise<ControlResult> {
  const answer = (await control.call(question, timeoutMs)) as ControlResult;
  if (answer.kind === 'failed') {
    const { message, cause } = answer;
    throw new DatabaseError('InternalServerError', message, { cause });
  }
  return answer;
}

/** Listens for the control channel of a new child. */
export async function awaitControl(network: Network) {
  let accept: (channel: Channel) => void = () => undefined;
  const control = new Promise<Channel>((resolve) => {
    accept = resolve;
  });
  const listener = await network.listen('127.0.0.1:0', (channel) => accept(channel));
  return { control, address: listener.address, listener };
}
