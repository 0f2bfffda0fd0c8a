/** Long-running operations, and the lock that allows one change of an account at a time. */
import { type HttpResponse, waitUntil } from '../../../runtime/index.ts';
import { SUBSCRIPTION_ID } from '../../protocol/index.ts';
import type { ProviderOptions } from '../hosted-account.ts';
import { found, ProviderError } from '../http/errors.ts';
import { type AuthorizedRequest, ok } from '../http/exchange.ts';
import { NAMESPACE, SUBSCRIPTION } from '../http/paths.ts';
import type { OperationRecord, ProviderStore } from '../store.ts';

const OPERATIONS_KEPT = 1000;
/**
 * A poll waits this long for the operation to end, so that a quick one does not cost the client a polling
 * interval.
 */
const POLL_WAIT_MS = 1000;
const STOP_WAIT_MS = 3000;
const CONDITION_POLL_MS = 100;
const CONDITION_TIMEOUT_MS = 3_600_000;
/** Without this header, the Python clients poll only every 30 s. */
export const RETRY_AFTER = ['retry-after', '1'];
export const BASE = `${SUBSCRIPTION}${NAMESPACE}/locations/global`;

export class Operations {
  readonly #options: ProviderOptions;
  readonly #store: ProviderStore;
  readonly #running = new Map<string, Promise<void>>();
  readonly #locked = new Set<string>();
  #isStopped = false;

  constructor(options: ProviderOptions, store: ProviderStore) {
    this.#options = options;
    this.#store = store;
  }

  isLocked(account: string): boolean {
    return this.#locked.has(account);
  }

  /**
   * Locks all the accounts, and returns a function that unlocks them.
   * @throws ProviderError 412 if one is locked.
   */
  lock(accounts: readonly string[]): () => void {
    const busy = accounts.find((name) => this.isLocked(name));
    if (busy !== undefined) {
      const message = `An operation in progress holds the exclusive lock on the account '${busy}'.`;
      throw new ProviderError(412, 'PreconditionFailed', message);
    }
    for (const name of accounts) this.#locked.add(name);
    return () => {
      for (const name of accounts) this.#locked.delete(name);
    };
  }

  /** Runs `work` in the background while holding `locks`, and returns the headers for polling it. */
  async start(
    call: AuthorizedRequest,
    locks: readonly string[],
    work: () => Promise<void>,
  ): Promise<string[]> {
    const release = this.lock(locks);
    const id = this.#options.runtime.uuid();
    const record: OperationRecord = { id, account: call.param('account'), status: 'Dequeued' };
    // A failover must proceed even if its record cannot be stored.
    const save = (fields: Partial<OperationRecord>) =>
      this.#save({ ...record, ...fields }).catch((error: unknown) =>
        this.#options.logger.error(`operation ${id} is not recorded: ${String(error)}`),
      );
    await save({});
    const run = async () => {
      const outcome = await work().then(
        () => ({ status: 'Succeeded' }) as const,
        (error: unknown) => ({ status: 'Failed', error: ProviderError.from(error).body }) as const,
      );
      release();
      const { caller, request } = call;
      await this.#options.audit({
        operation: id,
        caller: caller.name,
        method: request.method,
        path: call.id,
        ...outcome,
      });
      await save(outcome);
      this.#running.delete(id);
    };
    this.#running.set(id, run());
    const base =
      (this.#options.publicUrl ?? call.url.origin) + BASE.replace('{subscription}', SUBSCRIPTION_ID);
    const urlOf = (kind: string) => `${base}/${kind}/${id}?api-version=${call.query.get('api-version')}`;
    return [
      'azure-asyncoperation',
      urlOf('operationsStatus'),
      'location',
      urlOf('operationResults'),
      ...RETRY_AFTER,
    ];
  }

  /** As `start`, with the 202 response of an action or a deletion. */
  async accept(
    call: AuthorizedRequest,
    locks: readonly string[],
    work: () => Promise<void>,
  ): Promise<HttpResponse> {
    return ok({ status: 'Enqueued' }, 202, await this.start(call, locks, work));
  }

  async poll(id: string): Promise<OperationRecord> {
    await this.#waitAtMost(this.#running.get(id), POLL_WAIT_MS);
    const record = found(
      this.#store.state.operations.find((one) => one.id === id),
      `The operation '${id}'`,
    );
    if (record.status !== 'Dequeued' || this.#running.has(id)) return record;
    return { ...record, status: 'Failed', error: interrupted().body };
  }

  /** Waits for the operation that a response announces, if any. @throws ProviderError if it fails. */
  async complete({ headers }: HttpResponse): Promise<void> {
    const at = headers.indexOf('azure-asyncoperation');
    if (at < 0) return;
    const id = String(headers[at + 1]).replace(/^.*\/|\?.*$/g, '');
    await this.#running.get(id);
    const { error } = await this.poll(id);
    if (error !== undefined) throw new ProviderError(400, String(error.code), String(error.message), error);
  }

  /** @throws ProviderError 503 once the server is stopping. */
  demandRunning(): void {
    if (this.#isStopped) throw interrupted();
  }

  /** Polls until `condition` holds. @throws ProviderError 503 if the server stops, or at the timeout. */
  async until(condition: () => boolean, timeoutMs = CONDITION_TIMEOUT_MS): Promise<void> {
    const isDone = () => {
      if (condition()) return true;
      if (this.#isStopped) throw interrupted();
      return false;
    };
    const waiting = { pollMs: CONDITION_POLL_MS, timeoutMs };
    if (!(await waitUntil(this.#options.runtime, isDone, waiting))) throw interrupted();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#waitAtMost(Promise.all(this.#running.values()), STOP_WAIT_MS);
  }

  #save(record: OperationRecord): Promise<void> {
    return this.#store.update((draft) => {
      const others = draft.operations.filter(({ id }) => id !== record.id);
      draft.operations = [...others, record].slice(-OPERATIONS_KEPT);
    });
  }

  #waitAtMost(work: Promise<unknown> | undefined, ms: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#options.runtime.after(ms, resolve);
      void Promise.resolve(work).then(cancel).then(resolve);
    });
  }
}

export function interrupted(): ProviderError {
  const message = 'The operation was interrupted. Read the resource, and repeat the request if necessary.';
  return new ProviderError(503, 'OperationInterrupted', message);
}
