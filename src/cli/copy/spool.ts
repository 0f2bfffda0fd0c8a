/** Records on the disk, in parts by the hash of a key, so that one part at a time fits the memory. */
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hashText } from '../../base/index.ts';

const BUFFER_CHARACTERS = 1 << 15;

export class Spool<T> {
  static readonly PARTS = 256;
  readonly #folder = mkdtempSync(join(tmpdir(), 'orrery-verify-'));
  /** Each record is JSON, followed by a comma. */
  readonly #buffers = new Array<string>(Spool.PARTS).fill('');

  add(key: string, record: T): void {
    const part = (hashText(key) >>> 0) % Spool.PARTS;
    const text = `${this.#buffers[part]}${JSON.stringify(record)},`;
    if (text.length > BUFFER_CHARACTERS) appendFileSync(join(this.#folder, String(part)), text);
    this.#buffers[part] = text.length > BUFFER_CHARACTERS ? '' : text;
  }

  read(part: number): T[] {
    const path = join(this.#folder, String(part));
    const text = (existsSync(path) ? readFileSync(path, 'utf8') : '') + this.#buffers[part];
    return JSON.parse(`[${text.slice(0, -1)}]`);
  }

  close(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
