/** Uploads a file. It is read by the code of `orrery import`, which loads with the first upload. */
import type { Scope } from '../../api/items.ts';
import { formatBytes } from '../../ui/format.ts';
import { perform } from '../../ui/tasks.tsx';

/** The whole file is held in the browser's memory. */
export const FILE_BYTES_MAX = 200_000_000;

export interface Destination {
  writer: string;
  /** The open container. Only an archive of mongodump needs none. */
  scope?: Scope;
  onEnd?(): void;
}

/** Reads the file first, so that the user sees each guess before anything is written. */
export function askToUpload(input: HTMLInputElement, destination: Destination): void {
  const file = input.files?.[0];
  input.value = '';
  if (file === undefined) return;
  void perform(`Read ${file.name}`, async (report) => {
    if (file.size > FILE_BYTES_MAX)
      throw new Error(`Use "orrery import" for more than ${formatBytes(FILE_BYTES_MAX)}.`);
    const { previewFile } = await import('./preview-file.tsx');
    await previewFile(file, FILE_BYTES_MAX, destination, report);
  });
}
