import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { S3Mock } from '../../../test/kit/s3-mock.ts';
import { createNodeDisk, createNodeRuntime } from '../../runtime/index.ts';
import { openObjectStore } from './open-store.ts';

/** A store whose token goes to `handler`. */
async function open(handler, locationAt) {
  const server = createServer(handler);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const folder = mkdtempSync(`${tmpdir()}/orrery-token-`);
  const [tokenFile, clock] = [`${folder}/token`, { minutes: 0 }];
  const runtime = { ...createNodeRuntime(), random: () => 0, nowMs: () => clock.minutes * 60_000 };
  const location = { ...locationAt(`http://127.0.0.1:${server.address().port}`), tokenFile };
  const store = await openObjectStore(runtime, location, { disk: createNodeDisk() });
  onTestFinished(() => {
    store.close();
    server.close();
    rmSync(folder, { recursive: true });
  });
  return {
    clock,
    put: () => store.put('k', Buffer.from('v')),
    renew: (token) => writeFileSync(tokenFile, token),
  };
}

test('Blob Storage gets the latest token of the file', async () => {
  const seen = [];
  const handler = ({ url, headers }, response) => {
    seen.push(`${url} ${headers.authorization}`);
    response.writeHead(201).end();
  };
  const { put, renew } = await open(handler, (endpoint) => ({ bucket: 'box', prefix: '', endpoint }));
  await expect(put()).rejects.toThrow('has no token');
  for (const token of ['one\r\n', '', 'two']) {
    renew(token);
    await put();
  }
  expect(seen).toEqual(['one', 'one', 'two'].map((token) => `/box/k Bearer ${token}`));
});

test('S3 gets the keys of a web identity, which are renewed before they expire', async () => {
  const s3 = await S3Mock.start();
  const { accessKeyId, secretAccessKey, ...place } = s3.location('');
  const forms = [];
  const sts = async (request, response) => {
    forms.push(Object.fromEntries(new URLSearchParams(await text(request))));
    const token = forms.at(-1).WebIdentityToken;
    if (token === 'stale') return response.writeHead(400).end('<Code>ExpiredTokenException</Code>stale');
    s3.sessionToken = `for-${token}`;
    response.end(`<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
      <AccessKeyId>${accessKeyId}</AccessKeyId><SecretAccessKey>${secretAccessKey}</SecretAccessKey>
      <SessionToken>${s3.sessionToken}</SessionToken>
      <Expiration>${new Date((clock.minutes + 60) * 60_000).toISOString()}</Expiration>
      </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`);
  };
  const { put, renew, clock } = await open(sts, (stsEndpoint) => ({
    ...place,
    stsEndpoint,
    roleArn: 'r',
    sessionName: 's',
  }));
  for (const [minutes, token] of Object.entries({ 0: 'one', 50: 'unused', 56: 'two', 113: 'stale' })) {
    clock.minutes = Number(minutes);
    renew(token);
    await Promise.all([put(), put()]);
  }
  expect(forms.map((form) => form.WebIdentityToken)).toEqual(['one', 'two', 'stale']);
  expect(forms[0]).toMatchObject({ Action: 'AssumeRoleWithWebIdentity', RoleArn: 'r', RoleSessionName: 's' });
  clock.minutes = 117;
  await expect(put()).rejects.toThrow(/400 ExpiredTokenException; check AWS_ROLE_ARN and the token$/);
});
