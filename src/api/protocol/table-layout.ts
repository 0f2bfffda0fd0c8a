/** How tables are stored. Both the Table API and the resource provider create them. */
export const TABLE_LAYOUT = {
  database: 'TablesDB',
  name: /^(?!tables$)[a-z][a-z\d]{2,62}$/i,
  definition: {
    partitionKey: { paths: ['/$pk'], kind: 'Hash', version: 2 },
    indexingPolicy: {
      includedPaths: [{ path: '/*' }],
      compositeIndexes: [[{ path: '/"$pk"' }, { path: '/id' }]],
    },
  },
};
