/** The provider's state and the audit log in the folder `service`, and the monitor's files in `monitor`. */
import { type Json, type JsonObject, type Logger, SerialQueue } from '../../base/index.ts';
import { Files } from '../../monitor/index.ts';
import { DataDirectoryError } from '../../region/index.ts';
import type { Disk, DiskFile } from '../../runtime/index.ts';
import type { ServiceStore } from './service-store.ts';

const STATE = 'provider.json';
const AUDIT = 'audit.jsonl';
const AUDIT_PAGE_BYTES = 256 << 10;
const NEWLINE = 0x0a;

export class ServiceFiles implements ServiceStore {
  readonly monitor: Files;
  readonly #options: { readonly disk: Disk; readonly folder: string };
  readonly #turns = new SerialQueue();

  /** Each folder below `data` is created at its first write. */
  constructor(disk: Disk, data: string, logger: Logger) {
    this.monitor = new Files({ disk, logger, folder: `${data}/monitor` });
    this.#options = { disk, folder: `${data}/service` };
  }

  async read(): Promise<Json | undefined> {
    const bytes = await this.#reading(STATE, async (file) => file.read(0, await file.size()));
    try {
      return bytes && JSON.parse(bytes.toString());
    } catch {
      throw new DataDirectoryError(`${this.#options.folder}/${STATE} is not valid JSON`);
    }
  }

  write(value: Json): Promise<void> {
    const { disk, folder } = this.#options;
    return this.#turns.take(async () => {
      await disk.remove(`${folder}/${STATE}.new`);
      await this.#append(`${STATE}.new`, value);
      await disk.rename(`${folder}/${STATE}.new`, `${folder}/${STATE}`);
      await disk.syncDirectory(folder);
    });
  }

  appendAudit(entry: JsonObject): Promise<void> {
    return this.#turns.take(() => this.#append(AUDIT, entry));
  }

  /** A position is a byte offset. */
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
