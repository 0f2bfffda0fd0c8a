/** Translates a call as people paste it from mongosh, such as `db.people.find({…}).limit(5)`, to a command. */
import { type Call, parseCalls } from './mongo-syntax.ts';

const START = /^\s*db(?:\.getCollection\((['"])(.+?)\1\)|\[(['"])(.+?)\3\]|\.([^\s()]+?))\s*(?=\.\w+\s*\()/;
const BATCH = '"batchSize":100';

type Translate = (name: string, ...args: (string | undefined)[]) => string;

/** The members of an object's text, each after a comma. */
const members = (object = '{}') => (object === '{}' ? '' : `,${object.slice(1, -1)}`);

const find: Translate = (name, filter = '{}', projection = '{}') =>
  `"find":${name},"filter":${filter},"projection":${projection},${BATCH}`;
const update =
  (multi: boolean): Translate =>
  (name, filter = 'null', change = 'null', options) =>
    `"update":${name},"updates":[{"q":${filter},"u":${change},"multi":${multi}${members(options)}}]`;
const remove =
  (limit: number): Translate =>
  (name, filter = 'null') =>
    `"delete":${name},"deletes":[{"q":${filter},"limit":${limit}}]`;
const count: Translate = (name, filter = '{}', options) =>
  `"count":${name},"query":${filter}${members(options)}`;

const METHODS = new Map(
  Object.entries<Translate>({
    find: (name, filter, projection, options) => find(name, filter, projection) + members(options),
    findOne: (name, filter, projection, options) =>
      `${find(name, filter, projection)},"limit":1${members(options)}`,
    aggregate: (name, stages = '[]', options) =>
      `"aggregate":${name},"pipeline":${stages},"cursor":{${BATCH}}${members(options)}`,
    count,
    countDocuments: count,
    estimatedDocumentCount: (name) => count(name),
    distinct: (name, key = 'null', filter = '{}') => `"distinct":${name},"key":${key},"query":${filter}`,
    getIndexes: (name) => `"listIndexes":${name}`,
    insertOne: (name, document = '') => `"insert":${name},"documents":[${document}]`,
    insertMany: (name, documents = '[]', options) =>
      `"insert":${name},"documents":${documents}${members(options)}`,
    updateOne: update(false),
    replaceOne: update(false),
    updateMany: update(true),
    deleteOne: remove(1),
    deleteMany: remove(0),
  }),
);
const CURSOR_OPTIONS = ['sort', 'limit', 'skip', 'hint', 'collation', 'projection', 'maxTimeMS'];

/** Undefined unless the text begins with `db.` and a collection. @throws Error for a call that it does not know. */
export function shellCommand(text: string): string | undefined {
  const start = START.exec(text);
  if (start === null) return undefined;
  const name = JSON.stringify(start[2] ?? start[4] ?? start[5]);
  const [first, ...rest] = parseCalls(text, start[0].length) as [Call, ...Call[]];
  const isFind = first.name === 'find';
  const chain = rest.filter((call) => call.name !== 'pretty' && call.name !== 'toArray');
  if (isFind && chain.length === 1 && chain[0]?.name === 'count') return `{${count(name, first.args[0])}}`;
  const translate = METHODS.get(first.name);
  const unknown = translate ? chain.find((call) => !isFind || !CURSOR_OPTIONS.includes(call.name)) : first;
  if (unknown !== undefined || translate === undefined)
    throw new Error(`The console does not translate ${unknown?.name}(). Write it as a command.`);
  const options = chain.map((call) => `,"${call.name}":${call.args[0] ?? 'null'}`);
  return `{${translate(name, ...first.args)}${options.join('')}}`;
}
