/** The files of the `service` folder: the provider's state and the audit log. */
import { type Json, type JsonObject, type Logger, SerialQueue } from '../../base/index.ts';
import { DataDirectoryError } from '../../region/index.ts';
import type { Disk, DiskFile, Runtime } from '../../runtime/index.ts';

const STATE = 'provider.json';
const AUDIT = 'audit.jsonl';
const AUDIT_PAGE_BYTES = 256 << 10;
const NEWLINE = 0x0a;

export interface ServiceFilesOptions {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly logger: Logger;
  /** Created at the first write. */
  readonly folder: string;
}

export class ServiceFiles {
  readonly #options: ServiceFilesOptions;
  readonly #turns = new SerialQueue();

  constructor(options: ServiceFilesOptions) {
    this.#options = options;
  }

  /** The provider's state; undefined if it was never written. */
  async read(): Promise<Json | undefined> {
    const bytes = await this.#reading(STATE, async (file) => file.read(0, await file.size()));
    try {
      return bytes && JSON.parse(bytes.toString());
    } catch {
      throw new DataDirectoryError(`${this.#options.folder}/${STATE} is not valid JSON`);
    }
  }

  /** Replaces the provider's state atomically. */
  write(value: Json): Promise<void> {
    const { disk, folder } = this.#options;
    return this.#turns.take(async () => {
      await disk.remove(`${folder}/${STATE}.new`);
      await this.#append(`${STATE}.new`, value);
      await disk.rename(`${folder}/${STATE}.new`, `${folder}/${STATE}`);
      await disk.syncDirectory(folder);
    });
  }

  /** Appends to the audit log. If the disk fails, the server's log gets the entry: failover must go on. */
  readonly audit = (fields: JsonObject): Promise<void> => {
    const { runtime, logger } = this.#options;
    const entry = { time: new Date(runtime.nowMs()).toISOString(), ...fields };
    return this.#turns
      .take(() => this.#append(AUDIT, entry))
      .catch((error: unknown) => logger.error(`audit log: ${String(error)}: ${JSON.stringify(entry)}`));
  };

  /** Audit entries that end before a byte offset, newest first, and the offset for the next page. */
  async auditPage(before: number): Promise<JsonObject> {
    const page = await this.#reading(AUDIT, async (file) => {
      const end = Math.min(before, await file.size());
      const start = Math.max(0, end - AUDIT_PAGE_BYTES);
      const bytes = await file.read(start, end - start);
      const skipped = start === 0 ? 0 : bytes.indexOf(NEWLINE) + 1;
      const value = bytes.toString('utf8', skipped).split('\n').flatMap(parseLine).reverse();
      return { value, ...(start > 0 && { before: start + skipped }) };
    });
    return page ?? { value: [] };
  }

  async #reading<T>(name: string, use: (file: DiskFile) => Promise<T>): Promise<T | undefined> {
    const { disk, folder } = this.#options;
    if (!(await disk.list(folder)).includes(name)) return undefined;
    const file = await disk.open(`${folder}/${name}`, 'read');
    return use(file).finally(() => file.close());
  }

  async #append(name: string, value: Json): Promise<void> {
    const { disk, folder } = this.#options;
    const isNew = !(await disk.list(folder)).includes(name);
    if (isNew) await disk.makeDirectory(folder, 'owner');
    const file = await disk.open(`${folder}/${name}`, isNew ? 'create' : 'write', 'owner');
    try {
      const size = await file.size();
      const isTorn = size > 0 && (await file.read(size - 1, 1))[0] !== NEWLINE;
      await file.write(size, [Buffer.from(`${isTorn ? '\n' : ''}${JSON.stringify(value)}\n`)]);
      await file.sync();
    } finally {
      await file.close();
    }
    if (isNew) await disk.syncDirectory(folder);
  }
}

/** A line that a crash has torn is skipped. */
function parseLine(line: string): Json[] {
  try {
    return [JSON.parse(line)];
  } catch {
    return [];
  }
}
