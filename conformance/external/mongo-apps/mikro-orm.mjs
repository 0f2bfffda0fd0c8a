// MikroORM creates a schema, keeps relations, and commits and rolls back transactions across collections.
import assert from 'node:assert/strict';
import { EntitySchema, MikroORM, UniqueConstraintViolationException } from '@mikro-orm/mongodb';

const keys = {
  _id: { type: 'ObjectId', primary: true },
  id: { type: 'string', serializedPrimaryKey: true },
};
const Author = new EntitySchema({
  name: 'Author',
  properties: {
    ...keys,
    email: { type: 'string', unique: true },
    balance: { type: 'number' },
    books: { kind: '1:m', entity: () => Book, mappedBy: 'author' },
  },
});
const Tag = new EntitySchema({ name: 'Tag', properties: { ...keys, name: { type: 'string' } } });
const Book = new EntitySchema({
  name: 'Book',
  properties: {
    ...keys,
    title: { type: 'string' },
    year: { type: 'number' },
    author: { kind: 'm:1', entity: () => Author },
    tags: { kind: 'm:n', entity: () => Tag },
  },
  indexes: [{ properties: ['author', 'year'] }],
});
const orm = await MikroORM.init({
  clientUrl: process.argv[2],
  dbName: 'library',
  entities: [Author, Book, Tag],
});
const fresh = () => orm.em.fork();
await orm.schema.create();

await fresh().transactional((em) => {
  const tags = ['odd', 'even'].map((name) => em.create(Tag, { name }));
  const authors = ['ann', 'bob'].map((email) => em.create(Author, { email, balance: 50 }));
  for (let n = 0; n < 30; n++)
    em.create(Book, {
      title: `book ${n}`,
      year: 2000 + n,
      author: authors[n % 2],
      tags: [tags[1 - (n % 2)]],
    });
});
const ann = await fresh().findOneOrFail(Author, { email: 'ann' }, { populate: ['books.tags'] });
assert.deepEqual(
  ann.books.map((book) => book.tags[0].name),
  Array(15).fill('even'),
);

const recent = { author: ann.id, year: { $gte: 2010 } };
const [page, total] = await fresh().findAndCount(Book, recent, {
  orderBy: { year: -1 },
  offset: 1,
  limit: 2,
});
assert.deepEqual([page.map(({ year }) => year), total], [[2026, 2024], 10]);
const paging = { first: 4, orderBy: { year: 'asc' } };
const { endCursor } = await fresh().findByCursor(Book, paging);
assert.equal((await fresh().findByCursor(Book, { ...paging, after: endCursor })).items[0].year, 2004);

const publish = (title, finish) =>
  fresh().transactional(async (em) => {
    const [from, to] = await em.find(Author, {}, { orderBy: { email: 'asc' } });
    from.balance -= 10;
    to.balance += 10;
    em.create(Book, { title, year: 2030, author: to });
    await em.flush();
    await finish(em);
  });
await publish('kept', () => undefined);
await assert.rejects(
  publish('lost', () => assert.fail('rolled back')),
  /rolled back/,
);
const duplicate = (em) => em.insert(Author, { email: 'ann', balance: 0 });
await assert.rejects(publish('duplicate', duplicate), UniqueConstraintViolationException);
const authors = await fresh().find(Author, {}, { orderBy: { email: 'asc' } });
assert.deepEqual(
  authors.map(({ balance }) => balance),
  [40, 60],
);
assert.deepEqual(
  (await fresh().find(Book, { year: 2030 })).map(({ title }) => title),
  ['kept'],
);

await fresh().upsertMany(
  Author,
  ['bob', 'cat'].map((email) => ({ email, balance: 1 })),
);
assert.equal(await fresh().nativeDelete(Book, { title: /^book 1/ }), 11);
const [{ sum }] = await fresh().aggregate(Author, [{ $group: { _id: null, sum: { $sum: '$balance' } } }]);
assert.equal(sum, 42);
await orm.schema.refresh();
assert.equal(await fresh().count(Book), 0);
await orm.close();
