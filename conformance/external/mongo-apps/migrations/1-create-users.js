export async function up(db) {
  await db.createCollection('users', { validator: { $jsonSchema: { required: ['email'] } } });
  await db.collection('users').createIndex({ email: 1 }, { unique: true });
  const users = Array.from({ length: 200 }, (_, n) => ({ email: `u${n}@example.test`, credit: n % 2 }));
  await db.collection('users').insertMany(users);
}

export async function down(db) {
  await db.dropCollection('users');
}
