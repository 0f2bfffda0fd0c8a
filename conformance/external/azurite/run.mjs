// Sends the same 1,000 random Table requests to Orrery and Azurite, and compares the responses. Takes `--seed
// N` and `--requests N`.
// Needs: `azurite-table` 3.35.
import { isDeepStrictEqual, parseArgs } from 'node:util';
import * as fc from 'fast-check';
import { start } from '../../../dist/cli/library.js';
import { withTableTargets } from '../../harness/table-servers.mjs';

const pick = fc.constantFrom;
const quote = (text) => `'${text.replaceAll("'", "''")}'`;
const PARTITIONS = ['a', 'a b', 'B'];
const ROWS = ['1', '10', '2', 'é', 'x+y', 'z'];

/** Each property has one type: Azurite coerces in comparisons across types, and the services do not. */
const PROPERTIES = {
  text: { values: ['', 'a', "it's", 'Z', 'é'], literal: quote },
  int: { values: [-2147483648, -1, 0, 7, 2147483647], literal: String },
  real: { values: [-2.5, 0.25, 1000.5], literal: String },
  flag: { values: [true, false], literal: String },
  long: { type: 'Int64', values: ['-12', '5', '40', '9223372036854775807'], literal: (v) => `${v}L` },
  when: {
    type: 'DateTime',
    values: ['1999-12-31T23:59:59.1230000Z', '2024-02-29T00:00:00.5000000Z'],
    literal: (v) => `datetime'${v}'`,
  },
  uuid: {
    type: 'Guid',
    values: ['1', 'a'].map((digit) => `${digit}9da6455-213d-42c9-9a79-3e9149a57833`),
    literal: (v) => `guid'${v}'`,
  },
  bytes: {
    type: 'Binary',
    values: ['AAE=', '/w=='],
    literal: (v) => `X'${Buffer.from(v, 'base64').toString('hex')}'`,
  },
};
const KEYS = {
  PartitionKey: { values: PARTITIONS, literal: quote },
  RowKey: { values: ROWS, literal: quote },
};

const property = fc.oneof(
  ...Object.entries(PROPERTIES).map(([name, { type, values }]) =>
    pick(...values).map((value) => ({
      [name]: value,
      ...(type && { [`${name}@odata.type`]: `Edm.${type}` }),
    })),
  ),
);
const comparison = fc.oneof(
  ...Object.entries({ ...PROPERTIES, ...KEYS }).map(([name, { type, values, literal }]) => {
    // Azurite orders Guid and Binary values by their base64 text.
    const operators =
      type === 'Guid' || type === 'Binary' ? ['eq', 'ne'] : ['eq', 'ne', 'lt', 'le', 'gt', 'ge'];
    return fc
      .tuple(pick(...operators), pick(...values))
      .map(([operator, value]) => `${name} ${operator} ${literal(value)}`);
  }),
);
const joined = (term) =>
  fc.tuple(term, pick('and', 'or', 'and not'), comparison).map(([a, word, b]) => `${a} ${word} (${b})`);
const operation = fc.record({
  method: pick('POST', 'PUT', 'PATCH', 'DELETE'),
  RowKey: pick(...ROWS),
  properties: fc.array(property, { minLength: 1 }).map((list) => Object.assign({}, ...list)),
  condition: pick('none', 'none', 'any', 'current', 'stale'),
});
const request = fc.record({
  kind: pick('write', 'write', 'read', 'query', 'query', 'batch'),
  PartitionKey: pick(...PARTITIONS),
  operations: fc.uniqueArray(operation, { minLength: 1, maxLength: 3, selector: (one) => one.RowKey }),
  options: fc.record(
    {
      $filter: fc.oneof(comparison, joined(comparison), joined(joined(comparison))),
      $top: pick(2, 5),
      $select: pick('RowKey', 'PartitionKey,RowKey'),
    },
    { requiredKeys: ['$filter'] },
  ),
});

const address = (partition, row) =>
  `/same(PartitionKey='${encodeURIComponent(partition)}',RowKey='${encodeURIComponent(row)}')`;

/** Leaves out what differs between any two servers: times and URLs. */
function comparable({ Timestamp, 'odata.etag': etag, 'odata.metadata': _, ...rest }) {
  return { ...rest, hasTimestamp: Timestamp !== undefined, hasEtag: etag !== undefined };
}

function outcome({ status, text }) {
  const json = JSON.parse(text || '{}');
  return { status, body: json['odata.error']?.code ?? comparable(json) };
}

async function writeOf(send, PartitionKey, { method, RowKey, properties, condition }) {
  const entity = JSON.stringify({ PartitionKey, RowKey, ...properties });
  if (method === 'POST') return [method, '/same', entity, { Prefer: 'return-content' }];
  const target = address(PartitionKey, RowKey);
  const etags = { any: '*', stale: `W/"datetime'2001-01-01T00%3A00%3A00.0000000Z'"` };
  const etag = condition === 'current' ? (await send('GET', target)).headers.etag : etags[condition];
  if (method === 'DELETE') return [method, target, '', { 'If-Match': etag ?? '*' }];
  return [method, target, entity, etag === undefined ? {} : { 'If-Match': etag }];
}

const KINDS = {
  write: async (send, { PartitionKey, operations }) =>
    outcome(await send(...(await writeOf(send, PartitionKey, operations[0])))),
  read: async (send, { PartitionKey, operations }) =>
    outcome(await send('GET', address(PartitionKey, operations[0].RowKey))),
  async query(send, { options }) {
    const response = await send('GET', `/same()?${new URLSearchParams(options)}`);
    if (response.status !== 200) return [outcome(response)];
    const entities = JSON.parse(response.text).value.map(comparable);
    const NextPartitionKey = response.headers['x-ms-continuation-nextpartitionkey'];
    const NextRowKey = response.headers['x-ms-continuation-nextrowkey'];
    if (NextPartitionKey === undefined) return entities;
    return [
      ...entities,
      ...(await KINDS.query(send, { options: { ...options, NextPartitionKey, NextRowKey } })),
    ];
  },
  async batch(send, { PartitionKey, operations }) {
    const lines = ['--batch_1', 'Content-Type: multipart/mixed; boundary=changeset_1', ''];
    for (const one of operations) {
      const [method, target, body, headers] = await writeOf(send, PartitionKey, one);
      lines.push('--changeset_1', 'Content-Type: application/http', 'Content-Transfer-Encoding: binary', '');
      lines.push(`${method} http://127.0.0.1/orrery${target} HTTP/1.1`, 'Content-Type: application/json');
      lines.push(...Object.entries(headers).map((entry) => entry.join(': ')));
      lines.push('Accept: application/json;odata=minimalmetadata', '', body);
    }
    const body = [...lines, '--changeset_1--', '--batch_1--', ''].join('\r\n');
    const { status, text } = await send('POST', '/$batch', body, {
      'content-type': 'multipart/mixed; boundary=batch_1',
    });
    return { status, parts: text.match(/HTTP\/1\.1 \d+|"code":"\w+"|"value":"\d+:/g) };
  },
};

const { values } = parseArgs({
  options: { seed: { type: 'string', default: '1' }, requests: { type: 'string', default: '1000' } },
});
const startOrrery = () => start({ regions: ['West US'] });
await withTableTargets(startOrrery, async (targets) => {
  for (const { client } of targets) await client('POST', '/Tables', { TableName: 'same' });
  let differences = 0;
  const agreed = { entities: 0 };
  for (const one of await fc.sample(request, {
    seed: Number(values.seed),
    numRuns: Number(values.requests),
    unbiased: true,
  })) {
    const [orrery, azurite] = await Promise.all(targets.map(({ client }) => KINDS[one.kind](client, one)));
    if (isDeepStrictEqual(orrery, azurite)) {
      if (one.kind === 'query') agreed.entities += orrery.filter((row) => row.hasEtag).length;
      else agreed[orrery.status] = (agreed[orrery.status] ?? 0) + 1;
      continue;
    }
    differences++;
    process.stdout.write(`${JSON.stringify({ request: one, orrery, azurite })}\n`);
  }
  process.stdout.write(`equal responses by status, and query results: ${JSON.stringify(agreed)}\n`);
  process.stdout.write(`seed ${values.seed}: ${differences} of ${values.requests} requests differ\n`);
  if (differences > 0 || agreed.entities === 0) process.exitCode = 1;
});
