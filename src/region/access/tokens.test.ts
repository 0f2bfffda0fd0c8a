import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { expect, onTestFinished, test, vi } from 'vitest';
import { listenHttp } from '../../runtime/index.ts';
import { Tokens } from './tokens.ts';

const signer = await generateKeyPair('ES256');

/** An OpenID issuer on loopback, which calls itself its URL plus `suffix`. */
async function startIssuer(suffix = '') {
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => vi.useRealTimers());
  const state = { status: 200, delay: Promise.resolve(), keys: [await exportJWK(signer.publicKey)] };
  const json = (status, body) => ({ status, headers: [], body: JSON.stringify(body) });
  const handler = ({ target }) =>
    target === '/keys'
      ? state.delay.then(() => json(state.status, { keys: state.keys }))
      : json(200, { issuer: url + suffix, jwks_uri: `${url}/keys` });
  const listener = await listenHttp({ host: '127.0.0.1', port: 0, bodyBytesMax: 1024, handler });
  onTestFinished(listener.close);
  const url = `http://127.0.0.1:${listener.port}`;
  const tokens = new Tokens({ nowMs: Date.now, monotonicMs: Date.now }, '', {
    issuer: url,
    audiences: ['db'],
  });
  const claims = { iss: url + suffix, aud: 'db', sub: 'ada', exp: Date.now() / 1000 + 86_400 };
  const token = await new SignJWT(claims).setProtectedHeader({ alg: 'ES256' }).sign(signer.privateKey);
  const verify = () =>
    tokens.verify(token, 'data').then(
      ({ principal }) => principal,
      ({ code, message }) => `${code}: ${message}`,
    );
  return { state, url, verify };
}

const passMinutes = (minutes) => vi.setSystemTime(Date.now() + minutes * 60_000);

test('an outage of the issuer is not blamed on the token', async () => {
  const { state, verify } = await startIssuer();
  state.status = 503;
  expect(await verify()).toMatch(/^ServiceUnavailable/);
  state.status = 200;
  expect(await verify()).toBe('ada');
});

test('cached keys serve through an outage, until the issuer withdraws them', async () => {
  const { state, verify } = await startIssuer();
  await verify();
  state.status = 503;
  passMinutes(60);
  expect([await verify(), await verify()]).toEqual(['ada', 'ada']);
  Object.assign(state, { status: 200, keys: [] });
  await vi.waitFor(async () => {
    passMinutes(11);
    expect(await verify()).toMatch(/^Unauthorized/);
  });
});

test('a cached key does not wait for an issuer that hangs', async () => {
  const { state, verify } = await startIssuer();
  await verify();
  const hang = Promise.withResolvers();
  Object.assign(state, { delay: hang.promise, keys: [] });
  passMinutes(11);
  expect(await verify()).toBe('ada');
  // The answer counts, so the refresh had not timed out.
  hang.resolve();
  await vi.waitFor(async () => expect(await verify()).toMatch(/^Unauthorized/));
});

test('an issuer that reports a different name is refused with both names', async () => {
  const { url, verify } = await startIssuer('/');
  expect(await verify()).toContain(`calls itself '${url}/', but --oidc-issuer is '${url}'`);
});
