/** SASI indexes. They are stored like any other index, and permit `LIKE`. */
import { refuse } from '../errors.ts';
import { isText } from '../types/arithmetic.ts';
import type { Column } from './table.ts';

export const SASI_CLASS = 'org.apache.cassandra.index.sasi.SASIIndex';
const ANALYZERS = 'org.apache.cassandra.index.sasi.analyzer';
const WHOLE_VALUES = `${ANALYZERS}.NonTokenizingAnalyzer`;
const PARTS = `${ANALYZERS}.DelimiterAnalyzer`;
const CASE_OPTIONS = ['case_sensitive', 'normalize_lowercase', 'normalize_uppercase'];
const MODES = ['PREFIX', 'CONTAINS', 'SPARSE'];

type SasiOptions = Readonly<Record<string, string>>;

/** The terms under which an index has a text. */
export type Analyzer = (text: string) => readonly string[];

/** Such an index serves only `LIKE`. */
export const splitsText = (options: SasiOptions): boolean => options.analyzer_class === PARTS;

export const modeOf = ({ mode = 'PREFIX' }: SasiOptions): string => mode.toUpperCase();

export function checkSasi({ name, kind, type }: Column, options: SasiOptions): void {
  if (kind === 'partition_key') refuse(`SASI cannot index the partition key column ${name}`);
  if (type.isMultiCell) refuse(`SASI cannot index ${name}, which is not frozen`);
  const { mode: _, analyzed, analyzer_class: analyzer, ...others } = options;
  const mode = modeOf(options);
  if (!MODES.includes(mode)) refuse(`The mode of a SASI index must be one of ${MODES.join(', ')}`);
  if (mode === 'SPARSE' && isText(type)) refuse('SPARSE mode is only supported on non-literal columns');
  if (
    analyzer !== undefined &&
    !(isText(type) && [WHOLE_VALUES, PARTS, `${ANALYZERS}.NoOpAnalyzer`].includes(analyzer))
  )
    refuse(`The analyzer ${analyzer} is not supported for ${type.kind}. Use ${WHOLE_VALUES} on text`);
  // Without a class, Cassandra would split the text into words.
  if (analyzer === undefined && analyzed?.toLowerCase() === 'true')
    refuse(`An analyzed SASI index needs 'analyzer_class': '${WHOLE_VALUES}'`);
  for (const [option, value] of Object.entries(others)) {
    if (option === 'delimiter' && analyzer === PARTS) {
      if (value.length !== 1) refuse(`Only single character delimiters supported, was ${value}`);
      continue;
    }
    if (!CASE_OPTIONS.includes(option) || analyzer !== WHOLE_VALUES)
      refuse(`The index option '${option}' is not understood`);
    if (!/^(true|false)$/i.test(value)) refuse(`The index option '${option}' must be one of true, false`);
  }
}

/** Undefined if the index has each text as it was written. */
export function sasiAnalyzerOf(options: SasiOptions): Analyzer | undefined {
  if (splitsText(options)) return (text) => text.split(options.delimiter ?? ',').filter(Boolean);
  const is = (option: string, value: string) => options[option]?.toLowerCase() === value;
  if (is('case_sensitive', 'false') || is('normalize_lowercase', 'true'))
    return (text) => [text.toLowerCase()];
  return is('normalize_uppercase', 'true') ? (text) => [text.toUpperCase()] : undefined;
}
