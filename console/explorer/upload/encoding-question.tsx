/** The dialog for text that is not UTF-8. A wrong choice is often valid too, so it shows a sample. */
import type { EncodingError, FileBytes } from '../../../src/cli/files/text-file.ts';
import { ask } from '../../ui/dialog.tsx';
import { type Option, Table } from '../../ui/parts.tsx';
import type { Report } from '../../ui/tasks.tsx';

const SAMPLE_BYTES = { before: 20, all: 100 };
const ENCODINGS = Object.entries({
  'windows-1252': 'Western European',
  'windows-1250': 'Central European',
  'windows-1251': 'Cyrillic',
  'windows-1253': 'Greek',
  'windows-1254': 'Turkish',
  'windows-1255': 'Hebrew',
  'windows-1256': 'Arabic',
  'windows-1257': 'Baltic',
  'windows-1258': 'Vietnamese',
  'windows-874': 'Thai',
  'iso-8859-2': 'Central European',
  'iso-8859-15': 'Western European',
  macintosh: 'Western European',
  'koi8-r': 'Cyrillic',
  shift_jis: 'Japanese',
  'euc-jp': 'Japanese',
  gb18030: 'Simplified Chinese',
  big5: 'Traditional Chinese',
  'euc-kr': 'Korean',
  'utf-16le': 'Unicode',
  'utf-16be': 'Unicode',
}).map(([name, script]): Option => [name, `${script} (${name})`]);

export function askForEncoding(
  bytes: FileBytes,
  { message, offset, example = '' }: EncodingError,
  read: (encoding: string, report: Report) => Promise<void>,
): void {
  // An even offset keeps the code units of UTF-16 whole.
  const sample = bytes.read(Math.max(0, offset - SAMPLE_BYTES.before) & ~1, SAMPLE_BYTES.all);
  const shown = (encoding: string) => new TextDecoder(encoding).decode(sample, { stream: true });
  ask({
    title: `Choose the encoding of ${bytes.path}`,
    text: `${message}, or choose the encoding in which the sample looks right.`,
    initial: { encoding: example },
    fields: () => [{ name: 'encoding', label: 'Encoding', options: ENCODINGS }],
    details: ({ encoding }) => (
      <div class="stack preview">
        <Table head={['Sample']} rows={[[<code key="sample">{shown(encoding)}</code>]]} />
      </div>
    ),
    action: 'Continue',
    isSilent: true,
    run: ({ encoding }, report) => read(encoding, report),
  });
}
