import { expect, test } from 'vitest';
import { parseExtendedJson } from '../bson/index.ts';
import { ID_INDEX, parseIndex } from '../catalog/index-definition.ts';
import { reasonToDecide } from './deciding.ts';

const bson = (value) => parseExtendedJson(JSON.stringify(value));
const target = (specs = [], shardKey = undefined, name = 'c') => ({
  name,
  shardKey,
  indexes: [ID_INDEX, ...specs.map((spec, at) => parseIndex(bson({ name: `i${at}`, ...spec })))],
});
const EMAIL = { key: { email: 1 }, unique: true };
const TARGETS = {
  missing: undefined,
  plain: target([{ key: { post: 1 } }]),
  sharded: target([], 'tenant'),
  unique: target([EMAIL]),
  twoUniques: target([EMAIL, { key: { nick: 1 }, unique: true }]),
  sparse: target([{ ...EMAIL, sparse: true }]),
  partial: target([{ ...EMAIL, partialFilterExpression: { isActive: true } }]),
  compound: target([{ key: { day: 1, 'page.url': 1 }, unique: true }]),
  chunks: target([{ key: { files_id: 1, n: 1 }, unique: true }], undefined, 'fs.chunks'),
};
const insert = (...documents) => ({ insert: 'c', documents });
const update = (q, u, more = {}) => ({ update: 'c', updates: [{ q, u, ...more }] });
const upsert = (q, u) => update(q, u, { upsert: true });
const remove = (q) => ({ delete: 'c', deletes: [{ q, limit: 0 }] });
const modify = (query, more) => ({ findAndModify: 'c', query, ...more });
const merge = (more) => ({ aggregate: 'other', pipeline: [{ $merge: { into: 'c', ...more } }] });
const [INC, READ] = [{ $inc: { n: 1 } }, { $set: { read: true } }];
const PATTERN = { $regularExpression: { pattern: '^a', options: '' } };

test.each([
  ['missing', insert({ _id: 1 })],
  ['plain', update({ _id: 1 }, INC)],
  ['plain', update({}, INC, { multi: true })],
  ['plain', update({ _id: { $in: [1, 2] }, $comment: 'x' }, { n: 1 })],
  ['plain', update({ $or: [{ _id: 1 }, { $and: [{ _id: { $eq: 2 } }] }] }, INC)],
  ['plain', upsert({ _id: { day: 1 } }, { ...INC, $setOnInsert: { at: 1 } })],
  ['plain', update({ post: 1 }, READ, { multi: true })],
  ['plain', update({ 'a.b': 1, reader: 2 }, { $set: { 'a.bc': 1, read: 1 } })],
  ['plain', update({ state: 'new' }, { $set: { state: 'new', seen: 1 } })],
  ['plain', update({ $expr: { $gt: ['$a', 1] } }, INC)],
  ['plain', remove({ _id: { $in: [1, 2] } })],
  ['plain', remove({})],
  ['plain', upsert({ _id: 1 }, { $set: { updatedAt: 1 }, $setOnInsert: { createdAt: 1, __v: 0 } })],
  ['plain', upsert({ _id: 1 }, { $set: { updatedAt: 1, seen: 1 }, $setOnInsert: { by: 1 } })],
  ['plain', modify({}, { update: READ, sort: { at: -1 }, new: true })],
  ['plain', modify({ _id: 1 }, { update: READ, sort: { read: 1 }, new: true })],
  ['plain', modify({ _id: 1 }, { update: { ...READ, $setOnInsert: { at: 1 }, $inc: {} }, new: true })],
  ['plain', merge({ whenMatched: 'merge' })],
  ['plain', { aggregate: 'other', pipeline: [{ $out: 'c' }] }],
  ['plain', { update: 'c', updates: [1, { q: 1, u: 1 }] }],
  ['sharded', upsert({ _id: 1, tenant: 't' }, INC)],
  ['sharded', update({ tenant: 't', post: 1 }, READ)],
  ['sharded', remove({ tenant: 't' })],
  ['unique', update({ email: 'a' }, INC)],
  ['unique', update({ _id: 1 }, READ)],
  ['unique', upsert({ email: 'a' }, { ...INC, $set: { email: 'a' } })],
  ['unique', remove({ email: { $in: ['a', 'b'] } })],
  ['compound', upsert({ 'page.url': 'a', day: 1 }, INC)],
  ['sparse', insert({ _id: 1 })],
  ['sparse', upsert({ _id: 1 }, INC)],
  ['partial', update({ _id: 1 }, INC)],
  ['chunks', insert({ files_id: 1, n: 0 })],
  ['chunks', remove({ files_id: 1 })],
])('local in a %s collection: %j', (name, command) => {
  expect(reasonToDecide(bson(command), TARGETS[name])).toBeUndefined();
});

test.each([
  ['plain', update({ _id: 1, owner: 'me' }, READ), 'filter'],
  ['missing', update({ _id: 1, left: { $gt: 0 } }, { $inc: { left: -1 } }), 'filter'],
  ['plain', update({ state: 'new' }, { $set: { state: 'taken' } }), 'filter'],
  ['plain', update({ $or: [{ lock: null }, { lock: { $lt: 1 } }] }, { $set: { 'lock.at': 2 } }), 'filter'],
  ['plain', update({ $or: [{ _id: 1, v: 1 }, { _id: 2 }] }, READ), 'filter'],
  ['plain', update({ $nor: [{ n: 3 }] }, INC), 'filter'],
  ['plain', update({ 'seats.free': true }, { $set: { 'seats.$.free': false } }), 'filter'],
  ['plain', update({ 'seats.0.free': true }, { $unset: { 'seats.$[].free': 1 } }), 'filter'],
  ['plain', update({ b: null }, { $rename: { a: 'b' } }), 'filter'],
  ['plain', update({ $expr: { $lt: ['$n', '$max'] } }, INC), 'filter'],
  ['plain', update({ $jsonSchema: {} }, INC), 'filter'],
  ['plain', update({ post: 1 }, { n: 1 }), 'filter'],
  ['plain', upsert({ post: 1 }, READ), 'filter'],
  ['plain', remove({ post: 1 }), 'filter'],
  ['plain', remove({ _id: PATTERN }), 'filter'],
  ['plain', { delete: 'c', deletes: [{ q: { _id: 1 } }, { q: { _id: 2, v: 1 } }] }, 'filter'],
  ['plain', update({ _id: 1 }, [READ]), 'pipeline'],
  ['plain', update({ _id: 1 }, { $set: { 'a.$[e]': 1 } }, { arrayFilters: [{ e: 0 }] }), 'arrayFilters'],
  ['plain', merge({ whenMatched: [READ] }), 'pipeline'],
  ['plain', merge({ whenMatched: 'keepExisting' }), '$setOnInsert'],
  ['plain', upsert({ _id: 1 }, { $set: {}, $setOnInsert: { n: 1 } }), '$setOnInsert'],
  ['plain', upsert({ _id: 1 }, { $set: { updatedAt: 1 }, $setOnInsert: { by: 1 } }), '$setOnInsert'],
  ['plain', upsert({}, INC), 'no single'],
  ['plain', upsert({ _id: { $in: [1, 2] } }, INC), 'no single'],
  ['sharded', upsert({ tenant: 't' }, INC), 'no single'],
  ['sparse', upsert({}, INC), 'no single'],
  ['plain', modify({}, { update: { $set: { used: 2 } }, sort: { used: 1 }, new: true }), 'filter'],
  ['plain', modify({ pool: 1 }, { update: { $set: { used: 2 } }, sort: { used: 1 }, new: true }), 'filter'],
  ['plain', modify({ _id: 1 }, { update: INC, new: true }), 'findAndModify'],
  ['plain', modify({ _id: 1 }, { update: { $pop: { jobs: -1 } } }), 'findAndModify'],
  ['plain', modify({ _id: 1 }, { update: READ }), 'findAndModify'],
  ['plain', modify({ _id: 1 }, { update: READ, new: true, upsert: true }), 'findAndModify'],
  ['plain', modify({ _id: 1 }, { remove: true }), 'findAndModify'],
  ['plain', modify({ _id: 1, v: 1 }, { update: READ, new: true }), 'filter'],
  ['unique', insert({ _id: 1 }), 'unique'],
  ['unique', update({ _id: 1 }, { $set: { email: 'a' } }), 'unique'],
  ['unique', update({ _id: 1 }, { n: 1 }), 'unique'],
  ['unique', upsert({ _id: 1 }, INC), 'unique'],
  ['unique', upsert({ email: 'a' }, { email: 'a' }), 'unique'],
  ['unique', upsert({ email: { $in: ['a', 'b'] } }, INC), 'no single'],
  ['unique', update({ email: 'a', token: 1 }, READ), 'filter'],
  ['unique', update({ _id: 1, email: 'a' }, READ), 'filter'],
  ['unique', merge({}), 'unique'],
  ['twoUniques', upsert({ email: 'a' }, INC), 'unique'],
  ['compound', update({ _id: 1 }, { $set: { page: {} } }), 'unique'],
  ['sparse', insert({ _id: 1 }, { email: 'a' }), 'unique'],
  ['partial', update({ _id: 1 }, { $set: { isActive: true } }), 'unique'],
  ['partial', upsert({ email: 'a' }, INC), 'unique'],
])('decided in a %s collection: %j', (name, command, reason) => {
  expect(reasonToDecide(bson(command), TARGETS[name])).toContain(reason);
});
