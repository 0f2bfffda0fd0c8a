import { afterAll, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { tableClient } from '../../../kit/table-client.ts';

const { regions, endpoint } = await openApiDeployment('table', { regions: ['A'] });
const send = (...request) => regions.until(tableClient(endpoint('A')).send(...request));
afterAll(() => regions.close());

await send('POST', '/Tables', { TableName: 'things' });
for (let n = 0; n < 5; n++)
  await send('POST', '/things', { PartitionKey: 'p', RowKey: `r${n}`, n, note: `sent "${n}"` });
await regions.run(5_000);

const TARGETS = ["(PartitionKey='p',RowKey='r3')?", "()?$filter=PartitionKey eq 'p'&", '()?$filter=n ge 2&'];

test.each(['no', 'minimal', 'full'])('reads with %s metadata parse no item', async (level) => {
  const parse = vi.spyOn(JSON, 'parse');
  try {
    for (const target of TARGETS.flatMap((one) => [one, `${one}$select=note,RowKey`])) {
      const { json } = await send('GET', `/things${target}`, '', {
        accept: `application/json;odata=${level}metadata`,
      });
      expect(json.value ?? [json]).toContainEqual(
        expect.objectContaining({ RowKey: 'r3', note: 'sent "3"' }),
      );
    }
    expect(parse.mock.calls.filter(([text]) => text.includes('"$pk":"p"'))).toEqual([]);
  } finally {
    parse.mockRestore();
  }
});

test('the ETag of a point read is that of its entity', async () => {
  const { json, header } = await send('GET', `/things${TARGETS[0]}`);
  expect(header('ETag')).toBe(json['odata.etag']);
});
