/** The limits on the size of a stored document. */
import { ITEM_BYTES_MAX } from '../../../resource/index.ts';
import { refusesStrictly } from '../../protocol/index.ts';
import { bsonSizeSteps, type Doc, fail, ReceivedDocument } from '../bson/index.ts';
import { deferrable } from '../expression/index.ts';
import type { Operation } from '../operation.ts';
import { BSON_BYTES_MAX } from '../wire/message.ts';

/** BSON takes less than 8 times the bytes of JSON, so the document of a shorter item need not be measured. */
const UNMEASURED_BYTES_MAX = BSON_BYTES_MAX / 8;

/** Throws MongoDB's error for a document above 16 MiB of BSON. `itemBytes` is the size of its JSON. */
export function checkDocumentSize(
  operation: Operation,
  document: Doc,
  itemBytes: number,
  isNew: boolean,
): void {
  if (itemBytes <= UNMEASURED_BYTES_MAX) return;
  const size =
    document instanceof ReceivedDocument ? document.sentBytes : deferrable('size', bsonSizeSteps(document));
  if (size > BSON_BYTES_MAX) {
    if (!isNew) fail(17419, `Resulting document after update is larger than ${BSON_BYTES_MAX}`);
    if (/^(update|findAndModify)$/i.test(operation.name))
      fail(17420, `Document to upsert is larger than ${BSON_BYTES_MAX}`);
    fail(
      'BSONObjectTooLarge',
      `object to insert too large. size in bytes: ${size}, max size: ${BSON_BYTES_MAX}`,
    );
  }
  if (itemBytes > ITEM_BYTES_MAX && refusesStrictly(operation.services, 'mongo', 'A document of over 2 MiB'))
    fail('BSONObjectTooLarge', 'With --strict, a document takes at most 2 MiB as stored');
}
