import type { Logger } from '../../base/index.ts';
import {
  type EncryptionKeyError,
  type Keyring,
  readKeyFile,
  type StreamEncryption,
} from '../../log/index.ts';
import type { Disk, Runtime } from '../../runtime/index.ts';
import type { AccountNode } from '../account-node.ts';
import { problemReporter } from '../cluster-error.ts';
import { Loop } from '../loop.ts';
import type { Member } from '../membership/member.ts';

const REREAD_MS = 1_000;
const PLAIN = 'none';

type KeyRecord = Pick<Member, 'encryption'>;

interface NodeKeysOptions {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly logger: Logger;
  readonly path: string | undefined;
  /** A log needs a key that the node lacks, and the node has never been ready. */
  readonly onUnusable: (error: EncryptionKeyError) => void;
}

export class NodeKeys implements StreamEncryption {
  readonly led = new Map<object, string | undefined>();
  readonly #options: NodeKeysOptions;
  #keys: Keyring;
  #node: AccountNode | undefined;
  #loop: Loop | undefined;
  #record: KeyRecord = {};
  #hasBeenReady = false;

  /** @throws EncryptionKeyError */
  static async open(options: NodeKeysOptions): Promise<NodeKeys> {
    return new NodeKeys(options, await readKeyFile(options, options.path));
  }

  private constructor(options: NodeKeysOptions, keys: Keyring) {
    this.#options = options;
    this.#keys = keys;
    this.#updateRecord();
  }

  /** What the node adds to the record that it publishes. */
  readonly record = (): KeyRecord => this.#record;

  fileKeys(): Keyring {
    return this.#keys;
  }

  agreedKey(): string | undefined {
    // A node without an account may run beside outdated ones, which take an encrypted log for a damaged one.
    if (this.#node?.account === undefined) return undefined;
    return this.#keys.ids.find((id) => this.#lacking(id).length === 0);
  }

  readonly onRefusal = (error: EncryptionKeyError): void => {
    if (!this.#hasBeenReady) this.#options.onUnusable(error);
  };

  /** Rereads the file and announces changes, until `close`. */
  watch(node: AccountNode): void {
    const { runtime, logger, path } = this.#options;
    this.#node = node;
    if (path === undefined) return;
    const reportWait = problemReporter(logger, 'encryption');
    const step = async () => {
      if (this.#updateRecord()) node.members.announce();
      const [newest = ''] = this.#keys.ids;
      const lacking = this.#lacking(newest);
      reportWait(lacking.length === 0 ? undefined : `the key ${newest} waits for ${lacking.join(', ')}`);
      this.#keys = await readKeyFile(this.#options, path);
    };
    this.#loop = new Loop(runtime, REREAD_MS, step, problemReporter(logger, 'keeping the former keys'));
  }

  /** From now on, a log whose key the node lacks only causes warnings, since the node serves others. */
  noteReady(): void {
    this.#hasBeenReady = true;
  }

  async close(): Promise<void> {
    await this.#loop?.stop();
  }

  /** The addresses of the other known nodes without the key. A node that is down counts until forgotten. */
  #lacking(id: string): string[] {
    const [, ...others] = this.#node?.members.all() ?? [];
    return others.filter(({ encryption }) => !encryption?.keys.includes(id)).map(({ address }) => address);
  }

  /** Returns whether the record has changed. */
  #updateRecord(): boolean {
    const keys = this.#keys.ids;
    const inUse = [...new Set([...this.led.values()].map((id) => id ?? PLAIN))].sort();
    const record = keys.length === 0 ? {} : { encryption: { keys, inUse } };
    if (JSON.stringify(record) === JSON.stringify(this.#record)) return false;
    this.#record = record;
    return true;
  }
}

/** For `cluster init`, which fills logs that no node reads yet. */
export function newestKeyOf(keys: Keyring): StreamEncryption {
  return { fileKeys: () => keys, agreedKey: () => keys.ids[0] };
}
