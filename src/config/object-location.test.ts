import { expect, test } from 'vitest';
import { NODE_OPTIONS, readClusterFlags } from './cluster-options.ts';
import { objectVariablesOf, readObjectLocation } from './object-location.ts';

const ENV = {
  AWS_ENDPOINT_URL: 'http://127.0.0.1:1/',
  AWS_REGION: 'us-east-1',
  AWS_ACCESS_KEY_ID: 'id',
  AWS_SECRET_ACCESS_KEY: 'hidden\n',
};

test.each([
  ['s3://my.bucket', ''],
  ['s3://my.bucket/', ''],
  ['s3://my.bucket/a/b_c.d/', 'a/b_c.d'],
])('%s has the prefix "%s"', (url, prefix) => {
  expect(readObjectLocation('--to', url, ENV)).toEqual({
    bucket: 'my.bucket',
    prefix,
    endpoint: 'http://127.0.0.1:1',
    region: 'us-east-1',
    accessKeyId: 'id',
    secretAccessKey: 'hidden',
  });
});

test.each([
  's3://',
  's3://id:hidden@bucket/a',
  's3://bucket/a/../b',
  's3://bucket//a',
  's3://bucket/a?b',
  'a',
])('%s is refused, and not repeated', (url) => {
  expect(readObjectLocation('--to', url, ENV)).toEqual([
    '--to must be s3://BUCKET/PREFIX, where PREFIX has letters, digits and . _ - = /',
  ]);
});

test('no variable has a default', () => {
  expect(readObjectLocation('--objects', 's3://bucket', { AWS_PROFILE: 'a', AWS_REGION: '' })).toEqual([
    `--objects s3://… needs ${Object.keys(ENV).join(', ')} in the environment`,
  ]);
});

test.each([
  ['AWS_ENDPOINT_URL', 'http://id:hidden@127.0.0.1:1'],
  ['AWS_ENDPOINT_URL', '127.0.0.1:1'],
  ['AWS_ENDPOINT_URL', 'http://127.0.0.1:1/hidden'],
  ['AWS_REGION', 'hidden/1'],
  ['AWS_ACCESS_KEY_ID', 'hidden\nid'],
])('a malformed %s is named, and not repeated', (name, value) => {
  const problems = readObjectLocation('--to', 's3://bucket', { ...ENV, [name]: value });
  expect(problems).toEqual([expect.stringContaining(`${name} must be`)]);
  expect(String(problems)).not.toContain('hidden');
});

test('a node takes --objects with a log in PostgreSQL, and --pack-seconds with --objects', () => {
  const read = (...argv: string[]) => readClusterFlags(NODE_OPTIONS, [], argv, ENV);
  expect(read('--log=postgres://h/d', '--objects=s3://bucket/a')).toMatchObject({ objects: { prefix: 'a' } });
  expect(read('--log=postgres://h/d')).toMatchObject({ objects: undefined });
  expect(read('--log=file', '--objects=s3://bucket')).toEqual(['--objects needs a --log in PostgreSQL']);
  expect(read('--pack-seconds=5')).toEqual(['--pack-seconds needs --objects']);
});

const blob = (text) => ['azblob://box', { AZURE_STORAGE_CONNECTION_STRING: text }];
const IDENTITY = { ...ENV, AWS_ACCESS_KEY_ID: '', AWS_WEB_IDENTITY_TOKEN_FILE: 'token' };
const tokenFile = expect.stringMatching(/.token$/);

test.each([
  [...blob('UseDevelopmentStorage=true'), { endpoint: 'http://127.0.0.1:10000/devstoreaccount1' }],
  [
    ...blob('UseDevelopmentStorage=true;DevelopmentStorageProxyUri=http://localhost'),
    { endpoint: 'http://localhost:10000/devstoreaccount1' },
  ],
  [...blob('BlobEndpoint=https://127.0.0.1:1;AccessTokenFile=token'), { tokenFile }],
  ['s3://box', { ...IDENTITY, AWS_ROLE_ARN: 'r', AWS_ENDPOINT_URL_STS: 'http://127.0.0.1:2' }, { tokenFile }],
])('%s takes %j, and a child process reads the same', (url, env, expected) => {
  const location = readObjectLocation('--to', url, env);
  expect(location).toMatchObject(expected);
  expect(readObjectLocation('--to', url, objectVariablesOf(location))).toEqual(location);
});

test('a web identity has no default role or endpoint', () => {
  expect(String(readObjectLocation('--to', 's3://box', IDENTITY))).toContain(
    'AWS_ROLE_ARN, AWS_ENDPOINT_URL_STS',
  );
});
