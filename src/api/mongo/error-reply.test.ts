import { expect, test } from 'vitest';
import { DatabaseError } from '../../errors/index.ts';
import { doc } from './bson/index.ts';
import { errorReply } from './error-reply.ts';

const sink = { onFault: () => expect.unreachable() };

test.each([
  ['WriteForbidden', ['TransientTransactionError']],
  ['ServiceUnavailable', ['RetryableWriteError']],
  ['RequestTimeout', undefined],
])('a commit that fails with %s has the labels %j', (code, labels) => {
  const commit = doc({ commitTransaction: 1, txnNumber: 1, autocommit: false });
  expect(errorReply(new DatabaseError(code, ''), sink, commit).get('errorLabels')).toEqual(labels);
});

test('throttling has the code and text of Cosmos DB', () => {
  const reply = errorReply(new DatabaseError('TooManyRequests', 'slow down', { retryAfterMs: 8 }), sink);
  expect([reply.get('code'), reply.get('errmsg')]).toEqual([
    16500,
    "Error=16500, RetryAfterMs=8, Details='slow down'",
  ]);
});
