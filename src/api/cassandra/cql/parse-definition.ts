/** Parses CREATE, ALTER and DROP. */
import { refuse } from '../errors.ts';
import { parseName, parseOrdering, parseType } from './parse-term.ts';
import type { ColumnSyntax, CqlStatement, Definition } from './syntax.ts';
import type { Tokens } from './tokens.ts';

/**
 * Parses DROP or ALTER … IF EXISTS of a view, function, aggregate or trigger. Orrery has no such objects, so
 * the statement does nothing. Undefined for any other statement.
 */
export function parseAbsent(tokens: Tokens, kind: Definition['kind']): CqlStatement | undefined {
  const accepts = (...object: string[]) => tokens.accept(...object, 'if', 'exists');
  if (kind !== 'create' && accepts('materialized', 'view')) {
    const target = tokens.qualifiedName();
    if (kind === 'alter') tokens.expect('with').separated(() => parseOption(tokens), 'and');
    return { kind: 'absent', target };
  }
  if (kind !== 'drop') return undefined;
  if (accepts('trigger')) {
    tokens.name();
    return { kind: 'absent', target: tokens.expect('on').qualifiedName() };
  }
  if (!accepts('function') && !accepts('aggregate')) return undefined;
  const target = tokens.qualifiedName();
  if (tokens.accept('(')) tokens.until(')', parseType);
  return { kind: 'absent', target };
}

/** Parses what follows the statement's first keyword. */
export function parseDefinition(tokens: Tokens, kind: Definition['kind']): Definition {
  const isCustom = kind === 'create' && tokens.is('index', 1) && tokens.accept('custom');
  const object = parseObject(tokens);
  const isOptional = kind === 'create' ? tokens.accept('if', 'not', 'exists') : tokens.accept('if', 'exists');
  const clauses = { options: new Map(), added: [], dropped: [], renamed: [], primaryKeys: [], order: [] };
  if (object === 'index' && kind === 'create') {
    const definition: Definition = { kind, object, isOptional, ...clauses, ...parseIndex(tokens, isCustom) };
    if (tokens.is('with')) parseOptions(tokens, definition);
    return definition;
  }
  if (object === 'index' && kind === 'alter') tokens.fail();
  const target = object === 'keyspace' ? { name: tokens.name() } : tokens.qualifiedName();
  const definition: Definition = { kind, object, target, isOptional, ...clauses };
  if (kind === 'drop') return definition;
  if (object === 'keyspace' || (object === 'table' && kind === 'alter' && tokens.is('with')))
    parseOptions(tokens, definition);
  else if (kind === 'alter') parseAlteration(tokens, definition);
  else {
    tokens.expect('(').separated(() => parseMember(tokens, definition));
    tokens.expect(')');
    if (object === 'table' && tokens.is('with')) parseOptions(tokens, definition);
  }
  return definition;
}

function parseObject(tokens: Tokens): Definition['object'] {
  tokens.accept('or', 'replace');
  if (tokens.is('materialized')) refuse('Materialized views are not supported');
  const unsupported = tokens.oneOf('function', 'aggregate', 'trigger', 'role', 'user');
  if (unsupported) refuse(`${unsupported.toUpperCase()} statements are not supported`);
  if (tokens.accept('columnfamily')) return 'table';
  if (tokens.accept('schema')) return 'keyspace';
  return tokens.oneOf('keyspace', 'table', 'type', 'index') ?? tokens.fail();
}

const parseString = (tokens: Tokens) =>
  tokens.peek().kind === 'string' ? tokens.take().text : tokens.fail();

function parseIndex(tokens: Tokens, isCustom: boolean): Pick<Definition, 'target' | 'index'> {
  const name = tokens.is('on') ? undefined : tokens.name();
  const target = tokens.expect('on').qualifiedName();
  tokens.expect('(');
  const part = ['keys', 'values', 'entries', 'full'].find((word) => tokens.accept(word, '('));
  const column = tokens.name();
  if (part !== undefined) tokens.expect(')');
  tokens.expect(')');
  const using = tokens.accept('using') ? parseString(tokens) : undefined;
  if (isCustom && using === undefined) refuse('CUSTOM index requires specifying the index class');
  return { target, index: { name, column, part, using } };
}

function parseColumn(tokens: Tokens): ColumnSyntax {
  const column = { name: tokens.name(), type: parseType(tokens), isStatic: tokens.accept('static') };
  return tokens.is('masked')
    ? refuse('Column masks are not supported: call a masking function in SELECT')
    : column;
}

function parseMember(tokens: Tokens, { added, primaryKeys }: Definition): void {
  // Extra commas are allowed after the first member.
  if (added.length + primaryKeys.length > 0 && (tokens.is(')') || tokens.is(','))) return;
  if (tokens.accept('primary', 'key', '(')) {
    const partition = tokens.accept('(') ? tokens.until(')', parseName) : [tokens.name()];
    if (partition.length === 0) tokens.fail();
    primaryKeys.push({ partition, clustering: tokens.accept(',') ? tokens.separated(parseName) : [] });
    tokens.expect(')');
    return;
  }
  const column = parseColumn(tokens);
  added.push(column);
  if (tokens.accept('primary', 'key')) primaryKeys.push({ partition: [column.name], clustering: [] });
}

function parseAlteration(tokens: Tokens, definition: Definition): void {
  const list = <T>(parse: (tokens: Tokens) => T) =>
    tokens.accept('(') ? tokens.until(')', parse) : tokens.separated(parse);
  if (tokens.is('alter')) refuse('Altering of types and column masks is not allowed');
  const isTable = definition.object === 'table';
  if (isTable && tokens.accept('drop', 'compact', 'storage')) {
    definition.isCompact = false;
    return;
  }
  const verb =
    (isTable ? tokens.oneOf('add', 'drop', 'rename') : tokens.oneOf('add', 'rename')) ?? tokens.fail();
  definition.isChangeOptional =
    verb === 'add' ? tokens.accept('if', 'not', 'exists') : tokens.accept('if', 'exists');
  if (verb === 'add') definition.added = list(parseColumn);
  else if (verb === 'drop') definition.dropped = list(parseName);
  else definition.renamed = tokens.separated(() => [tokens.name(), tokens.expect('to').name()], 'and');
  // Schema dumps have USING TIMESTAMP here. It is ignored: a dropped column loses all its cells.
  if (verb === 'drop' && tokens.accept('using', 'timestamp') && tokens.take().kind !== 'integer')
    tokens.fail();
}

function parseOption(tokens: Tokens): [name: string, value: string | Record<string, string>] {
  const constant = () =>
    ['symbol', 'end'].includes(tokens.peek().kind) ? tokens.fail() : tokens.take().text;
  const entry = (): [string, string] => {
    const key = constant();
    tokens.expect(':');
    return [key, constant()];
  };
  const name = tokens.name();
  return [name, tokens.expect('=').accept('{') ? Object.fromEntries(tokens.until('}', entry)) : constant()];
}

function parseOptions(tokens: Tokens, definition: Definition): void {
  tokens.expect('with').separated(() => {
    if (
      definition.kind === 'create' &&
      definition.object === 'table' &&
      tokens.accept('compact', 'storage')
    ) {
      definition.isCompact = true;
      return;
    }
    if (definition.kind === 'create' && tokens.accept('clustering', 'order', 'by', '(')) {
      definition.order = tokens.until(')', parseOrdering);
      return;
    }
    const [name, value] = parseOption(tokens);
    if (definition.options.has(name)) tokens.fail(`Multiple definition for property '${name}'`);
    definition.options.set(name, value);
  }, 'and');
}
