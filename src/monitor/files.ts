import { crc32c, type Logger } from '../base/index.ts';
import { type Disk, readWholeFile, replaceFile } from '../runtime/index.ts';

/** Named JSON values that outlast the process. */
export interface Documents {
  list(): Promise<string[]>;
  /** Reads a name that `list` returned. Undefined if the value is damaged. */
  read<T>(name: string): Promise<T | undefined>;
  /** Replaces the value atomically. */
  write(name: string, value: unknown): Promise<void>;
  remove(name: string): Promise<void>;
}

/** The monitor's folder: JSON files with a checksum line, each replaced atomically. */
export class Files implements Documents {
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #logger: Logger;

  constructor({ disk, folder, logger }: { disk: Disk; folder: string; logger: Logger }) {
    this.#disk = disk;
    this.#folder = folder;
    this.#logger = logger;
  }

  list(): Promise<string[]> {
    return this.#disk.list(this.#folder);
  }

  /** Undefined if the file is damaged: lost monitoring data must not stop the database. */
  async read<T>(name: string): Promise<T | undefined> {
    const path = `${this.#folder}/${name}`;
    const bytes = await readWholeFile(this.#disk, path);
    const start = bytes.indexOf('\n') + 1;
    const body = bytes.subarray(start);
    if (bytes.toString('utf8', 0, start) === `${crc32c(body)}\n`) return JSON.parse(body.toString());
    this.#logger.warn(`ignoring the damaged file ${path}`);
    return undefined;
  }

  /** Only the owner may read the file: webhook addresses often contain a secret. */
  async write(name: string, value: unknown): Promise<void> {
    const text = JSON.stringify(value);
    await this.#disk.makeDirectory(this.#folder);
    await replaceFile(
      this.#disk,
      `${this.#folder}/${name}`,
      `${crc32c(Buffer.from(text))}\n${text}`,
      'owner',
    );
  }

  remove(name: string): Promise<void> {
    return this.#disk.remove(`${this.#folder}/${name}`);
  }
}
