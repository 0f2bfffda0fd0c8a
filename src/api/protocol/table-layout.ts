/** How tables are stored. Both the Table API and the resource provider create them. */
export const TABLE_LAYOUT = {
  database: 'TablesDB',
  /** The look-ahead refuses the names that a URL would read as another resource. */
  name: /^(?!(?:tables|\$batch|tables\('.*'\)|.*\(\))$|.*\((?:Partition|Row)Key=)[^/\\#?]{1,254}(?<! )$/is,
  nameRule:
    "A table's name has 1 to 254 characters, without / \\ # ? or a final space. It must not read as " +
    "another address, as 'Tables', '$batch' and 'name()' do.",
  definition: {
    partitionKey: { paths: ['/$pk'], kind: 'Hash', version: 2 },
    indexingPolicy: {
      includedPaths: [{ path: '/*' }],
      compositeIndexes: [[{ path: '/"$pk"' }, { path: '/id' }]],
    },
  },
};
