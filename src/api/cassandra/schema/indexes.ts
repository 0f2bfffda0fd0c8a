/**
 * Validates CREATE INDEX. A storage-attached index (SAI) is stored like any other, but permits more queries.
 */

import type { IndexSyntax, Options } from '../cql/syntax.ts';
import { refuse } from '../errors.ts';
import { isText } from '../types/arithmetic.ts';
import { type CqlType, hasDuration, isCollection, partOf } from '../types/cql-type.ts';
import { isFloatVector, SIMILARITIES } from '../types/vector.ts';
import { type Analyzer, checkSasi, SASI_CLASS, sasiAnalyzerOf } from './sasi.ts';
import type { StoredIndex } from './stored.ts';
import type { Column, Table } from './table.ts';
import { checkName } from './table-changes.ts';

const ATTACHED_CLASS = 'org.apache.cassandra.index.sai.StorageAttachedIndex';
const ATTACHED_NAMES = ['sai', 'storageattachedindex', ATTACHED_CLASS.toLowerCase()];
const TEXT_OPTIONS = ['case_sensitive', 'normalize', 'ascii'];

function checkTarget({ name, type }: Column, part: string): void {
  if (hasDuration(type)) {
    const holder = isCollection(type) ? 'collections' : `${type.udt ? 'UDT' : type.kind}s`;
    const what = type.scalar ? 'duration columns' : `${holder} containing durations`;
    refuse(`Secondary indexes are not supported on ${what}`);
  }
  if (type.udt && type.isMultiCell) refuse(`Cannot create index on non-frozen UDT column ${name}`);
  const isFrozenCollection = isCollection(type) && !type.isMultiCell;
  if (isFrozenCollection && part !== 'full')
    refuse(`Cannot create ${part}() index on frozen column ${name}. Use full(${name})`);
  if (!isFrozenCollection && part === 'full')
    refuse('full() indexes can only be created on frozen collections');
  if (!isCollection(type) && part !== '')
    refuse(`Cannot create ${part}() index on ${name}. Non-collection columns only support simple indexes`);
  if ((part === 'keys' || part === 'entries') && type.kind !== 'map')
    refuse(`Cannot create index on ${part} of column ${name} with non-map type`);
}

function checkOption(name: string, value: string, type: CqlType): void {
  const isSimilarity = name === 'similarity_function';
  if (isSimilarity ? !isFloatVector(type) : !(TEXT_OPTIONS.includes(name) && isText(type)))
    refuse(`The index option '${name}' is not understood for values of type ${type.kind}`);
  const allowed = isSimilarity ? [...SIMILARITIES.keys()] : ['true', 'false'];
  if (!allowed.includes(value.toLowerCase()))
    refuse(`The index option '${name}' must be one of ${allowed.join(', ')}`);
}

/** The options of a custom index; undefined for an ordinary one. */
function attachedOptions(
  column: Column,
  part: string,
  using: string | undefined,
  options: Options,
): StoredIndex['attached'] {
  if (using === undefined || using.toLowerCase() === 'legacy_local_table')
    return options.size > 0 ? refuse('Cannot specify options for a non-CUSTOM index') : undefined;
  if (using !== SASI_CLASS && !ATTACHED_NAMES.includes(using.toLowerCase()))
    refuse(`Custom indexes other than StorageAttachedIndex and SASIIndex are not supported: ${using}`);
  const { options: given = {}, ...others } = Object.fromEntries(options);
  if (typeof given === 'string' || Object.keys(others).length > 0)
    refuse('An index takes only a map of OPTIONS');
  if (using === SASI_CLASS) {
    checkSasi(column, given);
    return given;
  }
  const { type } = column;
  const indexed = part === 'keys' || part === 'values' ? partOf(type, part === 'keys' ? 0 : -1) : type;
  for (const [name, value] of Object.entries(given)) checkOption(name, value, indexed);
  return given;
}

export function newIndex(
  table: Table,
  syntax: IndexSyntax,
  options: Options,
  isTaken: (name: string) => boolean,
): StoredIndex {
  const column = table.column(syntax.column);
  const part = syntax.part ?? (isCollection(column.type) ? 'values' : '');
  if (table.hasCounters) refuse('Secondary indexes are not supported on counter tables');
  if (table.stored.isCompact && column.isKey)
    refuse('Secondary indexes are not supported on PRIMARY KEY columns in COMPACT STORAGE tables');
  if (column.kind === 'partition_key' && table.partitionKey.length === 1)
    refuse(`Cannot create secondary index on partition key column ${column.name}`);
  checkTarget(column, part);
  if (syntax.name !== undefined) checkName('index', syntax.name);
  const base = `${table.name}_${column.name}_idx`.replace(/\W/g, '');
  let name = base;
  for (let suffix = 1; isTaken(name); suffix++) name = `${base}_${suffix}`;
  const attached = attachedOptions(column, part, syntax.using, options);
  const index = { name: syntax.name ?? name, column: column.name, part, ...(attached && { attached }) };
  return syntax.using === SASI_CLASS ? { ...index, isSasi: true } : index;
}

/** The Java class of a custom index; empty for an ordinary one. */
export function classOf({ attached, isSasi }: StoredIndex): string {
  if (attached === undefined) return '';
  return isSasi ? SASI_CLASS : ATTACHED_CLASS;
}

/** Undefined if the index has each text as it was written. */
export function analyzerOf({ attached = {}, isSasi }: StoredIndex): Analyzer | undefined {
  if (isSasi) return sasiAnalyzerOf(attached);
  const is = (option: string, value: string) => attached[option]?.toLowerCase() === value;
  const steps: ((text: string) => string)[] = [];
  if (is('case_sensitive', 'false')) steps.push((text) => text.toLowerCase());
  if (is('normalize', 'true')) steps.push((text) => text.normalize('NFC'));
  if (is('ascii', 'true')) steps.push((text) => text.normalize('NFKD').replace(/[\u0300-\u036f]/g, ''));
  return steps.length > 0 ? (text) => [steps.reduce((result, step) => step(result), text)] : undefined;
}
