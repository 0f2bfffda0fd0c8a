export async function up(db) {
  await db.renameCollection('users', 'customers');
  await db.collection('customers').updateMany({}, { $rename: { credit: 'balance' } });
  const pipeline = [{ $project: { email: 1, credit: '$balance' } }];
  await db.createCollection('users', { viewOn: 'customers', pipeline });
}

export async function down(db) {
  await db.dropCollection('users');
  await db.collection('customers').updateMany({}, { $rename: { balance: 'credit' } });
  await db.renameCollection('customers', 'users');
}
