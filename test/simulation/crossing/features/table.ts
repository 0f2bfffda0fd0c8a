import { changeset } from '../../../kit/table-client.ts';
import { isAccepted } from '../clients.ts';
import { numberOf } from '../write-ledger.ts';
import type { Feature } from './feature.ts';

/** Transactions that insert pairs, and merges, replaces and deletes of the same few entities. */
export function entities(name: string): Feature {
  const onEntity =
    (method, claim, headers = {}) =>
    ({ record, send, random }) => {
      const item = `${name}${random.integer(0, 3)}`;
      const target = `/${name}(PartitionKey='${item}',RowKey='${item}')`;
      return record({ item, losesTo: ['fullWrite', 'delete'], ...claim }, (mark) =>
        send(method, target, { [`p${numberOf(mark)}`]: mark }, headers).then(isAccepted),
      );
    };
  return {
    setUp: ({ send }) => send('POST', '/Tables', { TableName: name }),
    steps: {
      merge: onEntity('MERGE', {}),
      replace: onEntity('PUT', { isWhole: true }),
      remove: onEntity('DELETE', { isWhole: true, unmarked: 'delete' }, { 'if-match': '*' }),
      insertPair: ({ record, batch }) =>
        record({ copies: 2 }, async (mark) => {
          const entityOf = (RowKey) => ({ PartitionKey: `pair${numberOf(mark)}`, RowKey, mark });
          const { text } = await batch(
            changeset(['a', 'b'].map((key) => ['POST', `/${name}`, entityOf(key)])),
          );
          if (text.match(/201 Created/g)?.length !== 2) throw new Error(text);
        }),
    },
    read: ({ query, container }) => query(container, { $top: 37 }),
  };
}
