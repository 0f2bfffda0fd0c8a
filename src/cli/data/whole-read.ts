/** Finds what an export or a copy of a container may lack: acknowledged writes, or parts of transactions. */
import type { ContainerName, PageReading } from './api-container.ts';
import { describeRefusal, Refusal, type SqlClient, type SqlResponse } from './sql-client.ts';

/** Azure has no such route, and a caller with only a data role may not use it. */
const NOT_OFFERED = [400, 401, 403, 404, 405];

/** `several`: it changed several items. `deletes`: it deleted one of them. `parts`: it spans partitions. */
export type TransactionKind = 'several' | 'deletes' | 'parts';

const ADVICE: Readonly<Record<TransactionKind, string>> = {
  several: 'run the command again',
  parts: 'run the command again, if need be without writers',
  deletes: "stop the writers, delete the target's container, and run the command again",
};

export class WholeRead {
  readonly #gaps: string[] = [];
  readonly #noted = new Set<TransactionKind>();
  readonly #client: SqlClient;
  readonly #name: ContainerName & { readonly isView: boolean };
  #snapshot: string | undefined;
  /** In the container's log; undefined if the server tells none, or has trimmed it. */
  #position: string | undefined;

  constructor(client: SqlClient, { database, container }: ContainerName, isView = false) {
    this.#client = client;
    this.#name = { database, container, isView };
  }

  /** Whether the target of a copy may have items that a transaction has deleted. */
  get hasMissedDeletes(): boolean {
    return this.#noted.has('deletes');
  }

  /** The region gathers the writes of the others. With `snapshot`, it then tries to open one for `page`. */
  async begin({ snapshot }: { readonly snapshot: boolean }): Promise<void> {
    const response = await this.#send('begin-read', { snapshot });
    if (NOT_OFFERED.includes(response.status)) return;
    const begun = bodyOf<{ rows: string[]; position?: string; snapshot?: string }>(response);
    [this.#position, this.#snapshot] = [begun.position, begun.snapshot];
    if (begun.rows.length > 0) this.#noteGap(`may lack the last writes of ${begun.rows.join(', ')}`);
  }

  /** A restart or too many changes end a snapshot. The page and all later ones then show the present. */
  readonly page: PageReading = async (read) => {
    try {
      return await read(this.#snapshot);
    } catch (error) {
      if (this.#snapshot === undefined || !(error instanceof Refusal)) throw error;
      await this.end();
      return read(undefined);
    }
  };

  /** Notes a gap if the pages had no snapshot, and such a transaction has committed since the last call. */
  async checkTransactions(kinds: readonly TransactionKind[]): Promise<void> {
    // A view has no order of its own, so even a plain write may have shifted its pages.
    if (this.#name.isView && this.#snapshot === undefined)
      return this.#noteGap(`is a view, and was not read from one snapshot; ${ADVICE.several}`);
    for (let isAll = this.#snapshot !== undefined; !isAll && this.#position !== undefined;) {
      const response = await this.#send('transactions', { position: this.#position });
      // The log has been trimmed past the position, so any transaction may have committed.
      const page =
        response.status === 400
          ? { rows: kinds, position: undefined, isAll: true }
          : bodyOf<{ rows: TransactionKind[]; position: string; isAll: boolean }>(response);
      ({ isAll, position: this.#position } = page);
      const kind = kinds.find((one) => page.rows.includes(one) && !this.#noted.has(one));
      if (kind === undefined) continue;
      // The advice for a kind covers those after it.
      for (const one of kinds.slice(kinds.indexOf(kind))) this.#noted.add(one);
      this.#noteGap(`may have only a part of a transaction that committed meanwhile; ${ADVICE[kind]}`);
    }
  }

  /** Frees the snapshot. A server that does not hear of this frees it later. */
  async end(): Promise<void> {
    const snapshot = this.#snapshot;
    this.#snapshot = undefined;
    if (snapshot !== undefined) await this.#send('end-read', { snapshot }).catch(() => undefined);
  }

  /** A sentence for each gap that was found since the last call. */
  takeGaps(): string[] {
    return this.#gaps.splice(0);
  }

  #noteGap(gap: string): void {
    this.#gaps.push(`${this.#name.database}/${this.#name.container} ${gap}`);
  }

  #send(route: string, fields: object): Promise<SqlResponse> {
    const body = JSON.stringify({ ...this.#name, ...fields });
    return this.#client.send({ method: 'POST', path: `_statements/${route}`, body });
  }
}

function bodyOf<Body>(response: SqlResponse): Body {
  if (response.status !== 200) throw new Refusal(response.status, describeRefusal(response));
  return JSON.parse(response.text);
}
