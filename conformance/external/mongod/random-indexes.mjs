// Random indexes and collations, and commands on the fields that they have.
import { below, condition, fieldPath, list, pick, randomDocument, sign, value } from './random-commands.mjs';

const WORDS = 'a A á ä Ä ae b B å aa ch Ch d h z ß ss 9 10 010 a-b ab é e\u0301 中 я ⓐ'.split(' ');
const DOCUMENTS = 30;
/** mongod cannot index parallel arrays, which Orrery stores. */
const PARALLEL_ARRAYS = 171;

const CREATE_SHARDED = {
  customAction: 'CreateCollection',
  collection: 'items',
  shardKey: '_id',
  offerThroughput: 24_000,
};

const word = () => pick(...WORDS);
const field = () => pick(fieldPath, fieldPath, 'n', 's', 's', 'w', 'd', 'l');
const collation = () =>
  pick({ locale: 'simple' }, () => ({
    locale: pick('en', 'en', 'sv', 'cs', 'de@collation=phonebook'),
    strength: 1 + below(3),
    ...pick(
      {},
      {},
      { numericOrdering: true },
      { caseFirst: 'upper', strength: 3 },
      { alternate: 'shifted' },
      { locale: 'da', strength: 3 },
    ),
  }));
const onWords = () =>
  pick(word, { [pick('$gt', '$lte', '$ne')]: word() }, { [pick('$in', '$nin')]: list(word) });

function randomIndex(name, collations) {
  const key = Object.fromEntries(list(() => [field(), sign()], 1, 3));
  const partialFilterExpression = pick({ n: { $gt: 0 } }, { s: word() }, { a: { $exists: true } });
  return {
    key,
    name,
    ...pick({}, { collation: pick(...collations) }),
    ...pick({}, {}, { sparse: true }, { partialFilterExpression }),
    ...(below(5) === 0 && 's' in key && { unique: true }),
  };
}

/** A command for Orrery, and the one that gives its right answer on mongod. */
function randomRead(indexes, collations) {
  const { key, name, sparse, partialFilterExpression = {} } = pick(...indexes);
  const fields = Object.keys(key);
  const on = (path) => ({
    [path]: ['s', 'w'].includes(path) ? onWords() : pick(value, condition, condition),
  });
  const terms = () =>
    Object.assign({}, ...fields.slice(0, below(3)).map(on), pick({}, partialFilterExpression));
  const filter = pick(terms, terms, () => ({ $or: [terms(), on(field())] }));
  const turn = sign();
  const sort = {
    ...Object.fromEntries(fields.slice(below(2)).map((path) => [path, turn * key[path]])),
    _id: 1,
  };
  const command = {
    ...pick(
      { find: 'items', filter, sort, limit: pick(0, 1, 5), projection: { _id: 1 } },
      { find: 'items', filter, sort: { _id: 1 } },
      { count: 'items', query: filter },
    ),
    ...pick({}, { collation: pick(...collations) }),
  };
  if (sparse && below(8) === 0) return Array(2).fill({ count: 'items', hint: name });
  // Some of mongod's own index plans differ from its scan, such as for null in an array.
  return [command, { ...command, hint: { $natural: 1 } }];
}

/** One collection on both servers. `ask(ours, theirs)` returns their answers, mongod's first. */
export async function* indexRound(ask, commandCount, isSharded) {
  const onBoth = (command) => ask(command, command);
  const collations = [collation(), collation()];
  await onBoth({ drop: 'items' });
  // A sharded collection has no collation of its own, and its unique indexes need the shard key.
  const options = isSharded ? {} : pick({}, { collation: collations[0] });
  const create = { create: 'items', ...options };
  await ask(isSharded ? CREATE_SHARDED : create, create);
  const drawn = Array.from({ length: 4 }, (_, at) => randomIndex(`i${at}`, collations));
  if (isSharded) for (const index of drawn) delete index.unique;
  const indexes = [...new Map(drawn.map((index) => [JSON.stringify(index.key), index])).values()];
  await onBoth({ createIndexes: 'items', indexes });
  const documents = [];
  for (let id = 0; id < DOCUMENTS; id++) {
    const document = { ...randomDocument(id), s: word(), ...pick({}, { w: list(word) }) };
    const command = { insert: 'items', documents: [document] };
    const answers = await onBoth(command);
    const codes = answers.map(({ rows }) => Number(rows[0].writeErrors?.[0].code ?? 0));
    if (codes[0] === PARALLEL_ARRAYS)
      await onBoth({ delete: 'items', deletes: [{ q: { _id: id }, limit: 1 }] });
    else
      yield {
        command: { ...command, indexes, options },
        answers: codes.map((code) => ({ rows: [{ code }] })),
        documents,
      };
    documents.push(document);
  }
  for (let step = 0; step < commandCount; step++) {
    const [ours, theirs] = randomRead(indexes, collations);
    const answers = await ask(ours, theirs);
    const counted = ({ rows, ...rest }) => ({ ...rest, rows: rows?.map(({ n }) => ({ n: Number(n) })) });
    yield {
      command: { ...ours, indexes, options },
      answers: ours.count ? answers.map(counted) : answers,
      documents,
    };
  }
}
