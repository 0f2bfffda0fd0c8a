/** A recursive descent parser for CQL 3.4. */
import type { Steps } from '../../../base/index.ts';
import { refuse } from '../errors.ts';
import { parseAbsent, parseDefinition } from './parse-definition.ts';
import { parseName, parseOperand, parseOrdering, parseRelation, parseTerm } from './parse-term.ts';
import type {
  Assignment,
  Batch,
  CqlStatement,
  Describe,
  Modification,
  Ordering,
  Relation,
  Select,
  Term,
  Using,
} from './syntax.ts';
import { Tokens } from './tokens.ts';

const STATEMENTS_PER_STEP = 16;

/** Parses exactly one statement. */
export function* parseCql(text: string): Steps<CqlStatement> {
  const tokens = yield* Tokens.of(text);
  const statement = tokens.accept('begin') ? yield* parseBatch(tokens) : parseStatement(tokens);
  while (tokens.is(';')) tokens.take();
  if (tokens.peek().kind !== 'end') tokens.fail(`missing EOF at '${tokens.peek().text}'`);
  if (tokens.markerCount > 0xffff) refuse('Too many markers(?). The maximum is 65535');
  return statement;
}

function parseStatement(tokens: Tokens): CqlStatement {
  if (tokens.accept('select')) return parseSelect(tokens);
  if (tokens.accept('use', '?')) tokens.fail('Bind variables cannot be used for keyspace names');
  if (tokens.accept('use')) return { kind: 'use', keyspace: tokens.name() };
  if (tokens.oneOf('describe', 'desc')) return parseDescribe(tokens);
  if (tokens.oneOf('grant', 'revoke', 'list')) refuse('Roles and permissions are not supported');
  if (tokens.accept('truncate')) {
    tokens.oneOf('table', 'columnfamily');
    return { kind: 'truncate', table: tokens.qualifiedName() };
  }
  const kind = tokens.oneOf('create', 'alter', 'drop');
  return kind === undefined
    ? parseModification(tokens)
    : (parseAbsent(tokens, kind) ?? parseDefinition(tokens, kind));
}

const parseWhere = (tokens: Tokens): Relation[] => tokens.expect('where').separated(parseRelation, 'and');

function parseSelect(tokens: Tokens): Select {
  // JSON and DISTINCT are also valid column names, so the next token decides.
  const modifier = (word: string) =>
    !['from', ',', 'as', '.', '+', '/', '%'].some((next) => tokens.is(next, 1)) && tokens.accept(word);
  const selector = () => ({
    term: parseTerm(tokens),
    alias: tokens.accept('as') ? tokens.name() : undefined,
  });
  return {
    kind: 'select',
    isJson: modifier('json'),
    isDistinct: modifier('distinct'),
    selectors: tokens.accept('*') ? [] : tokens.separated(selector),
    table: tokens.expect('from').qualifiedName(),
    where: tokens.is('where') ? parseWhere(tokens) : [],
    groupBy: tokens.accept('group', 'by') ? tokens.separated(parseTerm) : [],
    orderBy: tokens.accept('order', 'by') ? tokens.separated(parseResultOrdering) : [],
    partitionLimit: tokens.accept('per', 'partition', 'limit') ? parseTerm(tokens) : undefined,
    limit: tokens.accept('limit') ? parseTerm(tokens) : undefined,
    allowsFiltering: tokens.accept('allow', 'filtering'),
  };
}

function parseResultOrdering(tokens: Tokens): Ordering {
  if (!tokens.is('ann', 1)) return parseOrdering(tokens);
  const ordering = {
    name: tokens.name(),
    nearest: parseTerm(tokens.expect('ann', 'of')),
    isDescending: false,
  };
  if (tokens.oneOf('asc', 'desc') === 'desc') refuse('Descending ANN ordering is not supported');
  return ordering;
}

function parseUsing(tokens: Tokens): Using {
  const using: Using = {};
  if (!tokens.accept('using')) return using;
  tokens.separated(() => {
    const name = tokens.oneOf('ttl', 'timestamp') ?? tokens.fail();
    if (name in using) tokens.fail(`${name} is given twice`);
    using[name] = parseTerm(tokens);
  }, 'and');
  return using;
}

function parseModification(tokens: Tokens): Modification {
  const kind = tokens.oneOf('insert', 'update', 'delete') ?? tokens.fail();
  if (kind === 'insert') return parseInsert(tokens);
  const deleted = kind === 'update' || tokens.is('from') ? [] : tokens.separated(parseTerm);
  if (kind === 'delete') tokens.expect('from');
  const table = tokens.qualifiedName();
  const using = parseUsing(tokens);
  if (kind === 'delete' && using.ttl) tokens.fail('DELETE takes no TTL');
  const assignments =
    kind === 'update'
      ? tokens.expect('set').separated(parseAssignment)
      : deleted.map((target): Assignment => ({ target, operator: 'delete', value: { kind: 'null' } }));
  const where = parseWhere(tokens);
  const condition = tokens.accept('if')
    ? (tokens.oneOf('exists') ?? tokens.separated(parseRelation, 'and'))
    : undefined;
  return { kind, table, using, assignments, where, condition };
}

function parseInsert(tokens: Tokens): Modification {
  const table = tokens.expect('into').qualifiedName();
  const content = parseInserted(tokens);
  const condition = tokens.accept('if', 'not', 'exists') ? 'not exists' : undefined;
  return { kind: 'insert', table, ...content, where: [], condition, using: parseUsing(tokens) };
}

function parseInserted(tokens: Tokens): Pick<Modification, 'assignments' | 'json'> {
  if (tokens.accept('json')) {
    const text = parseTerm(tokens);
    const keepsOmitted = !tokens.accept('default', 'null') && tokens.accept('default', 'unset');
    return { assignments: [], json: { text, keepsOmitted } };
  }
  const names = tokens.expect('(').until(')', parseName);
  const values = tokens.expect('values', '(').until(')', parseTerm);
  if (names.length !== values.length) refuse('Unmatched column names/values');
  if (new Set(names).size < names.length) refuse('The column names contains duplicates');
  return {
    assignments: names.map((name, index) => ({
      target: { kind: 'column', name },
      operator: 'set',
      value: values[index] as Term,
    })),
  };
}

function parseAssignment(tokens: Tokens): Assignment {
  const target = parseOperand(tokens);
  const isTarget = (term: Term) =>
    term.kind === 'column' && target.kind === 'column' && term.name === target.name;
  const symbol = tokens.oneOf('=', '+=', '-=') ?? tokens.fail();
  if (symbol !== '=')
    return { target, operator: symbol === '+=' ? 'add' : 'subtract', value: parseTerm(tokens) };
  if (tokens.isName() && isTarget({ kind: 'column', name: tokens.peek().text }) && !tokens.is('(', 1)) {
    tokens.take();
    const sign = tokens.sign() ?? refuse('Only expressions of the form X = X + <value> can read a column');
    return { target, operator: sign === '+' ? 'add' : 'subtract', value: parseTerm(tokens) };
  }
  const value = parseTerm(tokens);
  if (value.kind !== 'operation') return { target, operator: 'set', value };
  const [left, right] = value.items;
  if (value.operator === '+' && isTarget(right)) return { target, operator: 'prepend', value: left };
  if (left.kind === 'column' || isTarget(right))
    tokens.fail(`Only expressions of the form X = X ${value.operator} <value> are supported.`);
  return { target, operator: 'set', value };
}

function* parseBatch(tokens: Tokens): Steps<Batch> {
  const type = tokens.oneOf('unlogged', 'counter') ?? 'logged';
  const using = parseUsing(tokens.expect('batch'));
  const statements: Modification[] = [];
  while (!tokens.accept('apply', 'batch')) {
    if (statements.push(parseModification(tokens)) % STATEMENTS_PER_STEP === 0) yield;
    tokens.accept(';');
  }
  return { kind: 'batch', type, using, statements };
}

const DESCRIBED = {
  unnamed: ['cluster', 'schema', 'keyspaces', 'tables', 'types', 'functions', 'aggregates'],
  named: ['table', 'type', 'index', 'function', 'aggregate'],
};

function parseDescribe(tokens: Tokens): Describe {
  const isOnly = tokens.is('keyspace', 1) && tokens.accept('only');
  const isFull = tokens.is('schema', 1) && tokens.accept('full');
  const object = tokens.is('.', 1) ? undefined : parseDescribed(tokens);
  const isNamed = object === 'keyspace' ? tokens.isName() : !DESCRIBED.unnamed.includes(object ?? '');
  const target = isNamed ? tokens.qualifiedName() : undefined;
  const hasInternals = tokens.accept('with', 'internals');
  return { kind: 'describe', object, isOnly, isFull, hasInternals, target };
}

function parseDescribed(tokens: Tokens): string | undefined {
  if (tokens.accept('columnfamily')) return 'table';
  if (tokens.accept('columnfamilies')) return 'tables';
  if (tokens.accept('materialized', 'view')) return 'materialized view';
  return tokens.oneOf('keyspace', ...DESCRIBED.unnamed, ...DESCRIBED.named);
}
