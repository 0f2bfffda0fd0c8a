// Where Orrery answers otherwise than Apache Cassandra on purpose. An answer has a `text`, and an error a `message`.

/** The text of an answer without the last cell of each row. */
const withoutLastCells = ({ text }) => text.replaceAll(/ \S+(?= \||$)/g, '');

export const ACCEPTED = [
  {
    reason:
      'min() and max() of a timeuuid are a timeuuid. Cassandra names a custom type that drivers do not know',
    applies: ({ ours, theirs }) => theirs.text.replaceAll('LegacyTimeUUIDType', 'timeuuid') === ours.text,
  },
  {
    reason: 'avg() of decimals is rounded once. Cassandra rounds after each row',
    applies: ({ ours, theirs }) =>
      /system\.avg\(\w+\) decimal \|/.test(theirs.text) &&
      withoutLastCells(ours) === withoutLastCells(theirs),
  },
  {
    reason:
      'A condition that compares with an empty collection by < or > is always refused. Cassandra refuses it only if it gets that far',
    applies: ({ ours, theirs }) =>
      ours.message?.includes('comparison with an empty') && theirs.text.includes('| false'),
  },
];
