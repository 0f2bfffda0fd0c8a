/** The languages of the Query tab, and how each runs. */
import { ApiError } from '../api/http.ts';
import type { Scope } from '../api/items.ts';
import { shellCommand } from '../api/mongo-shell.ts';
import { toExtendedJson } from '../api/mongo-syntax.ts';
import { type Page, pathOf, readPage, runStatement } from '../api/sql.ts';
import { cqlName } from '../explorer/catalog-actions.ts';
import { runCql } from '../explorer/cql-rows.ts';
import { filterOf, runCommand } from '../explorer/mongo-documents.ts';
import { runOnTable } from '../explorer/table-entities.ts';

export const LANGUAGES = {
  sql: 'SQL',
  mongo: 'Filter or pipeline',
  command: 'Command',
  cassandra: 'CQL',
  gremlin: 'Gremlin',
  table: 'Table filter',
};
export type Language = keyof typeof LANGUAGES;

export interface Statement {
  scope: Scope;
  language: Language;
  text: string;
  /** The user has confirmed that the statement may write. */
  mayWrite?: boolean;
}

export function languagesOf({ api }: Scope): Language[] {
  if (api === 'sql') return ['sql', 'gremlin'];
  return api === 'mongo' ? ['mongo', 'command', 'sql'] : [api, 'sql'];
}

export function exampleOf(language: Language, { container }: Scope): string {
  const examples = {
    sql: 'SELECT * FROM c',
    mongo: '{}',
    command: `{collStats: ${JSON.stringify(container)}}`,
    cassandra: `SELECT * FROM ${cqlName(container)}`,
    gremlin: 'g.V().limit(50)',
    table: "PartitionKey ge ''",
  };
  return examples[language];
}

/** The command that runs a filter or a pipeline on the collection, or a call of the shell. */
export function readCommandOf({ scope, text }: Statement): string {
  const call = shellCommand(text);
  if (call !== undefined) return call;
  const name = JSON.stringify(scope.container);
  const json = text.trim() === '' ? '{}' : toExtendedJson(text);
  return json.startsWith('[')
    ? `{"aggregate":${name},"pipeline":${json},"cursor":{"batchSize":100}}`
    : `{"find":${name},"filter":${filterOf(json)},"batchSize":100}`;
}

const NAME = String.raw`("(?:[^"]|"")+"|\w+)`;
const CQL_SOURCE = new RegExp(String.raw`\bfrom\s*(?:${NAME}\s*\.\s*)?${NAME}`, 'i');

/** Whether the statement reads the open container, in the language of the container's own API. */
export function readsOwnItems(statement: Statement): boolean {
  const { scope, language, text } = statement;
  if (language !== scope.api || language === 'gremlin') return false;
  if (language === 'mongo') return Object.values(JSON.parse(readCommandOf(statement)))[0] === scope.container;
  if (language !== 'cassandra') return true;
  const [, keyspace, table = ''] = CQL_SOURCE.exec(text) ?? [];
  const is = (name: string, wanted: string) => name === cqlName(wanted) || name.toLowerCase() === wanted;
  return is(table, scope.container) && (keyspace === undefined || is(keyspace, scope.database));
}

/** Until the user has confirmed a write, the server runs the statement read-only, and so decides what is one. */
export async function fetchPage(statement: Statement, continuation?: string): Promise<Page> {
  const { scope, language, text, mayWrite } = statement;
  const region = mayWrite ? scope.writer : scope.reader;
  const options = { continuation, readOnly: !mayWrite };
  switch (language) {
    case 'sql': {
      const headers = { 'x-orrery-explain': 'true' };
      return readPage(region, pathOf(scope, 'docs'), { query: text, continuation, size: 100, headers });
    }
    case 'mongo':
      return runCommand(region, scope, readCommandOf(statement), options);
    case 'command':
      return runCommand(region, scope, shellCommand(text) ?? toExtendedJson(text), options);
    case 'cassandra':
      return runCql(region, scope, text, options);
    case 'table':
      return runOnTable(region, scope, text, options);
    default:
      return runStatement(region, language, scope, text, options);
  }
}

export function isRefusedWrite(error: unknown): boolean {
  return error instanceof ApiError && error.writes;
}
