import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { spelledObject } from '../../../test/kit/json-spellings.ts';
import { runs } from '../../../test/kit/properties.ts';
import { formatEtag, withSystemProperties } from '../../resource/index.ts';
import { EDM, encodeInt64, encodeTicks, INT64_MAX, INT64_MIN } from './edm.ts';
import { Entity, itemBody, storedName } from './entity.ts';
import { transcodeEntity } from './entity-transcoder.ts';
import { ODataWriter } from './odata-writer.ts';

const NAMES = ['a', 'b', 'é', 'id', 'ttl', '_ts', '__proto__', 'a-b'];
const RID = 'A'.repeat(24);
const SELF = `dbs/AAAAAA==/colls/AAAAAAAAAAA=/docs/${RID}/`;
const text = fc.string({
  unit: fc.constantFrom('x', 'x'.repeat(60), 'é', '😀', '"', '\\', 'u', '/', '\n', '}'),
});
const typed = ($t, values) => values.map(($v) => ({ $t, $v }));
const value = fc.oneof(
  typed(EDM.String, text),
  typed(EDM.Guid, fc.uuid()),
  typed(EDM.Binary, fc.base64String()),
  typed(EDM.Boolean, fc.boolean()),
  typed(EDM.Int32, fc.integer()),
  typed(EDM.Int64, fc.bigInt(INT64_MIN, INT64_MAX).map(encodeInt64)),
  typed(EDM.Double, fc.oneof(fc.integer(), fc.double({ noNaN: true, noDefaultInfinity: true }))),
  typed(EDM.Double, fc.constantFrom('NaN', '-Infinity')),
  typed(
    EDM.DateTime,
    fc
      .tuple(fc.integer({ min: -6e13, max: 3e14 }), fc.nat(9999))
      .map(([ms, ticks]) => encodeTicks(ms, ticks)),
  ),
);
const key = fc.record({ partitionKey: text, rowKey: text });
const etag = fc
  .record({ origin: fc.nat(40), n: fc.nat(), time: fc.integer({ min: 0, max: 2 ** 52 }) })
  .map(formatEtag);
const selectable = [
  ...NAMES,
  'PartitionKey',
  'RowKey',
  'Timestamp',
  '$pk',
  '_etag',
  '~id',
  'x"y',
  'constructor',
];
const writer = fc
  .tuple(
    fc.constantFrom('no', 'minimal', 'full'),
    fc.constantFrom('azsdk-js-data-tables', 'other'),
    fc.oneof(fc.constant([]), fc.subarray(selectable), fc.shuffledSubarray(selectable)),
  )
  .map(([level, agent, select]) => {
    const http = { headers: { accept: `application/json;odata=${level}metadata`, 'user-agent': agent } };
    const request = { http, table: 'things', query: new URLSearchParams({ $select: select.join() }) };
    return new ODataWriter(request, request, 'account');
  });

const complete = (body, etag) =>
  withSystemProperties(Buffer.from(body), { rid: RID, self: SELF, etag, ts: 5 });
const isTranscoded = (item) =>
  transcodeEntity(item, { hasEtag: true, afterEtag: '', annotations: 'none' }, '') !== undefined;

function expectSameMembers(writer, item) {
  const entity = new Entity(item);
  expect(writer.stored(item, entity).toString('latin1')).toBe(
    Buffer.from(writer.entity(entity)).toString('latin1'),
  );
}

test('an entity of this API is transcoded, to the bytes of its parsed form', async () => {
  const properties = fc.array(fc.tuple(fc.constantFrom(...NAMES).map(storedName), value));
  const property = fc.property(writer, key, properties, etag, (writer, key, properties, etag) => {
    const item = complete(itemBody(key, Object.fromEntries(properties)), etag);
    expect(isTranscoded(item)).toBe(true);
    expectSameMembers(writer, item);
  });
  await fc.assert(property, { numRuns: runs(3000) });
});

test('an item that the NoSQL API wrote is shown as it is parsed', async () => {
  const odd = fc.constantFrom(
    ...['1.50', '-0', '1E2', '2147483648', 'null', 'true', '"5"', '"\\/"', '"\\u0041"', '"\\ud800"', '[]'],
    ...[' 1', '"99999999999999999999"', '"09999999999999999999"'],
  );
  const member = fc.tuple(
    fc.constantFrom('a', 'b', '~a', '7', 'id', '$pk', 'PartitionKey', '\\u0061', '', '__proto__'),
    fc.oneof(
      { arbitrary: value.map((one) => JSON.stringify(one)), weight: 3 },
      {
        arbitrary: fc
          .tuple(fc.constantFrom(0, 1, 2, 3, 8, 9, 16, 18, '2.0'), odd)
          .map(([t, v]) => `{"$t":${t},"$v":${v}}`),
        weight: 6,
      },
      { arbitrary: spelledObject, weight: 1 },
    ),
  );
  const property = fc.property(writer, fc.array(member, { maxLength: 3 }), etag, (writer, members, etag) => {
    const own = members.map(([name, json]) => `,"${name}":${['id', '$pk'].includes(name) ? '"k"' : json}`);
    expectSameMembers(writer, complete(`{"id":"r","$pk":"p","$id":"r"${own.join('')}}`, etag));
  });
  await fc.assert(property, { numRuns: runs(6000) });
});
