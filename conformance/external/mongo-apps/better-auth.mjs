// Better Auth, given the client, writes a user, an account and a session in one transaction.
import assert from 'node:assert/strict';
import { betterAuth } from 'better-auth';
import { mongodbAdapter } from 'better-auth/adapters/mongodb';
import { organization } from 'better-auth/plugins';
import { MongoClient } from 'mongodb';

const client = await MongoClient.connect(process.argv[2]);
const db = client.db('auth');
const { api } = betterAuth({
  database: mongodbAdapter(db, { client }),
  baseURL: 'http://127.0.0.1',
  secret: 'b7Qm2xVt9KpLr4ZsW8nHc3YdF6uJa1Ge',
  telemetry: { enabled: false },
  emailAndPassword: { enabled: true },
  user: { deleteUser: { enabled: true } },
  plugins: [organization()],
});
const password = 'a long password';
const counts = () => Promise.all(['user', 'account'].map((name) => db.collection(name).countDocuments()));

async function signIn(name, given = password) {
  const body = { email: `${name}@example.test`, password: given };
  const { headers } = await api.signInEmail({ body, returnHeaders: true });
  return new Headers({ cookie: headers.getSetCookie()[0].split(';')[0] });
}

const signUp = (name) => api.signUpEmail({ body: { name, email: `${name}@example.test`, password } });
await signUp('ann');
await Promise.all(['bob', 'cat', 'dan'].map(signUp));
await assert.rejects(signUp('ann'), /already exists/);
assert.deepEqual(await counts(), [4, 4]);

await assert.rejects(signIn('ann', 'a wrong password'), /Invalid/);
const [ann, bob] = [await signIn('ann'), await signIn('bob')];
await api.updateUser({ headers: ann, body: { name: 'Ann' } });
assert.equal((await api.getSession({ headers: ann })).user.name, 'Ann');
assert.equal((await api.listSessions({ headers: ann })).length, 2);

const { id: organizationId } = await api.createOrganization({ headers: ann, body: { name: 'A', slug: 'a' } });
const invited = { organizationId, email: 'bob@example.test', role: 'member' };
const { id: invitationId } = await api.createInvitation({ headers: ann, body: invited });
await db.collection('user').updateMany({}, { $set: { emailVerified: true } });
await api.acceptInvitation({ headers: bob, body: { invitationId } });
const { members } = await api.getFullOrganization({ headers: bob, query: { organizationId } });
assert.deepEqual(members.map(({ user, role }) => `${user.name} ${role}`).sort(), ['Ann owner', 'bob member']);
await api.deleteOrganization({ headers: ann, body: { organizationId } });
assert.equal(await db.collection('member').countDocuments(), 0);

await api.changePassword({ headers: ann, body: { currentPassword: password, newPassword: 'another one' } });
await api.signOut({ headers: ann });
assert.equal(await api.getSession({ headers: ann }), null);
await api.deleteUser({ headers: await signIn('ann', 'another one'), body: {} });
assert.deepEqual(await counts(), [3, 3]);
await client.close();
