export async function up(db, client) {
  await client.withSession((session) =>
    session.withTransaction(async () => {
      const customers = db.collection('customers');
      const funded = await customers.find({ balance: { $gt: 0 } }, { session }).toArray();
      const wallets = funded.map(({ _id, balance }) => ({ _id, balance }));
      await db.collection('wallets').insertMany(wallets, { session });
      await customers.updateMany({}, { $set: { balance: 0 } }, { session });
    }),
  );
}

export async function down(db) {
  const merge = { $merge: { into: 'customers', whenMatched: 'merge' } };
  await db.collection('wallets').aggregate([merge]).toArray();
  await db.dropCollection('wallets');
}
