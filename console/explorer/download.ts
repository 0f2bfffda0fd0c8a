/** Saves items and query results as files. */
import type { Format } from '../../src/cli/files/findings.ts';
import { ask } from '../ui/dialog.tsx';
import { formatBytes, formatCount } from '../ui/format.ts';
import { FILE_BYTES_MAX } from './upload/upload.ts';
import type { Download } from './write-items.ts';

const FORMATS = { jsonl: 'JSON Lines', json: 'JSON', csv: 'CSV, for a spreadsheet' };

/** Asks for a format, then saves all pages. */
export function askToDownload(name: string, text: string, download: Download): void {
  ask({
    title: 'Download',
    text,
    action: 'Download',
    initial: { format: 'jsonl' },
    fields: () => [{ name: 'format', label: 'Format', options: Object.entries(FORMATS) }],
    async run({ format }, report) {
      const { writeItems } = await import('./write-items.ts');
      let [count, characters] = [0, 0];
      const onPage = (rows: readonly string[]) => {
        for (const row of rows) characters += row.length;
        if (characters > FILE_BYTES_MAX)
          throw new Error(`Use "orrery export" for more than ${formatBytes(FILE_BYTES_MAX)}.`);
        count += rows.length;
        report(formatCount(count, 'row'));
      };
      const parts: Blob[] = [];
      for await (const piece of writeItems(download, format as Format, onPage)) parts.push(new Blob([piece]));
      const href = URL.createObjectURL(new Blob(parts));
      Object.assign(document.createElement('a'), { href, download: `${name}.${format}` }).click();
      URL.revokeObjectURL(href);
    },
  });
}
