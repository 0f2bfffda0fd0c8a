import { resolve } from 'node:path';
import type { ObjectLocation } from '../base/index.ts';
import type { Environment } from './flags.ts';

const OBJECT_URL = /^(?:s3|azblob):\/\/([a-z\d][a-z\d.-]{1,61}[a-z\d])((?:\/(?!\.\.?(?:\/|$))[\w.=-]+)*)\/?$/;
const CONNECTION = 'AZURE_STORAGE_CONNECTION_STRING';
const FILE = 'AWS_SHARED_CREDENTIALS_FILE';
const TOKEN_FILE = 'AWS_WEB_IDENTITY_TOKEN_FILE';
const STS = 'AWS_ENDPOINT_URL_STS';
/** The public account of the storage emulator, for which `UseDevelopmentStorage=true` stands. */
const AZURITE = {
  account: 'devstoreaccount1',
  accountKey: 'Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==',
};

/** Whether the value of a flag that also takes a folder is meant as a bucket. */
export function isObjectUrl(text: string): boolean {
  return /^(s3|azblob):\/\//i.test(text);
}

/**
 * Combines a flag's `s3://` or `azblob://` URL with its variables, or lists every problem. There is no
 * default and no other source of credentials. No message echoes a value.
 */
export function readObjectLocation(flag: string, url: string, env: Environment): ObjectLocation | string[] {
  const problems: string[] = [];
  const isBlob = /^azblob:/i.test(url);
  const [, bucket, path = ''] = OBJECT_URL.exec(url) ?? [];
  const form = isBlob ? 'azblob://CONTAINER' : 's3://BUCKET';
  if (bucket === undefined)
    problems.push(`${flag} must be ${form}/PREFIX, where PREFIX has letters, digits and . _ - = /`);
  const access = (isBlob ? readBlobAccess : readS3Access)(flag, env, problems);
  if (bucket === undefined || problems.length > 0) return problems;
  return { bucket, prefix: path.slice(1), ...access };
}

function readS3Access(flag: string, env: Environment, problems: string[]) {
  const read = (name: string) => env[name]?.trim() ?? '';
  const [region, accessKeyId] = [read('AWS_REGION'), read('AWS_ACCESS_KEY_ID')];
  // As in Amazon's tools, keys in the environment come first.
  const hasFile = accessKeyId === '' && read(FILE) !== '';
  const hasToken = accessKeyId === '' && !hasFile && read(TOKEN_FILE) !== '';
  const keys = hasFile
    ? []
    : hasToken
      ? ['AWS_ROLE_ARN', STS]
      : ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'];
  const missing = ['AWS_ENDPOINT_URL', 'AWS_REGION', ...keys].filter((name) => read(name) === '');
  if (missing.length > 0) problems.push(`${flag} s3://… needs ${missing.join(', ')} in the environment`);
  const endpoint = readOrigin('AWS_ENDPOINT_URL', read('AWS_ENDPOINT_URL'), problems);
  if (!/^[\w-]*$/.test(region)) problems.push('AWS_REGION must be a name like us-east-1');
  for (const name of ['AWS_ACCESS_KEY_ID', 'AWS_SESSION_TOKEN'])
    if (!/^[!-~]*$/.test(read(name))) problems.push(`${name} must be ASCII without spaces`);
  const server = { endpoint, region };
  if (hasToken)
    return {
      ...server,
      tokenFile: resolve(read(TOKEN_FILE)),
      roleArn: read('AWS_ROLE_ARN'),
      sessionName: read('AWS_ROLE_SESSION_NAME') || 'orrery',
      stsEndpoint: readOrigin(STS, read(STS), problems),
    };
  if (hasFile)
    return { ...server, credentialsFile: resolve(read(FILE)), profile: read('AWS_PROFILE') || 'default' };
  const [secretAccessKey, sessionToken] = [read('AWS_SECRET_ACCESS_KEY'), read('AWS_SESSION_TOKEN')];
  return { ...server, accessKeyId, secretAccessKey, ...(sessionToken !== '' && { sessionToken }) };
}

function readOrigin(name: string, url: string, problems: string[]): string {
  if (/^https?:\/\/[^/@?#\\]+\/?$/.test(url) && URL.canParse(url)) return new URL(url).origin;
  if (url !== '') problems.push(`${name} must be https://HOST[:PORT] or http://HOST[:PORT]`);
  return '';
}

function readBlobAccess(flag: string, env: Environment, problems: string[]) {
  const parts = [...(env[CONNECTION] ?? '').matchAll(/(\w+)=([^;]*)/g)];
  const read = (name: string) => parts.find(([, one]) => one?.toLowerCase() === name)?.[2]?.trim() ?? '';
  if (read('usedevelopmentstorage').toLowerCase() === 'true') {
    const proxy = read('developmentstorageproxyuri') || 'http://127.0.0.1';
    const origin = readOrigin('DevelopmentStorageProxyUri', proxy, problems);
    return { endpoint: `${origin}${/:\d+$/.test(origin) ? '' : ':10000'}/${AZURITE.account}`, ...AZURITE };
  }
  const [account, accountKey, tokenFile] = [read('accountname'), read('accountkey'), read('accesstokenfile')];
  const sharedAccessSignature = read('sharedaccesssignature').replace(/^\?/, '');
  const host = `${account}.blob.${read('endpointsuffix') || 'core.windows.net'}`;
  const url = read('blobendpoint') || `${read('defaultendpointsprotocol') || 'https'}://${host}`;
  const isUrl = /^https?:\/\/[^./@?#\\][^/@?#\\]*(\/\w+)?\/?$/.test(url) && URL.canParse(url);
  const hasKey = /^\w+$/.test(account) && /^[A-Za-z\d+/]+=*$/.test(accountKey);
  if (parts.length === 0) problems.push(`${flag} azblob://… needs ${CONNECTION} in the environment`);
  else if (tokenFile !== '' && accountKey + sharedAccessSignature !== '')
    problems.push(`${CONNECTION} takes AccessTokenFile in place of a key or a signature`);
  else if (!hasKey && tokenFile === '' && !/^[!"$-~]+$/.test(sharedAccessSignature))
    problems.push(
      `${CONNECTION} needs AccountName and AccountKey, or SharedAccessSignature, or AccessTokenFile`,
    );
  else if (!isUrl) problems.push(`${CONNECTION} needs a BlobEndpoint like https://HOST[:PORT][/ACCOUNT]`);
  const endpoint = isUrl ? new URL(url).href.replace(/\/$/, '') : '';
  if (tokenFile !== '') return { endpoint, tokenFile: resolve(tokenFile) };
  return hasKey ? { endpoint, account, accountKey } : { endpoint, sharedAccessSignature };
}

/** The variables from which `readObjectLocation` reads this location again, in any folder. */
export function objectVariablesOf(location: ObjectLocation): Record<string, string> {
  if (!('region' in location)) {
    const access =
      'account' in location
        ? `AccountName=${location.account};AccountKey=${location.accountKey}`
        : 'tokenFile' in location
          ? `AccessTokenFile=${location.tokenFile}`
          : `SharedAccessSignature=${location.sharedAccessSignature}`;
    return { [CONNECTION]: `BlobEndpoint=${location.endpoint};${access}` };
  }
  const server = { AWS_ENDPOINT_URL: location.endpoint, AWS_REGION: location.region };
  if ('roleArn' in location)
    return {
      ...server,
      [TOKEN_FILE]: location.tokenFile,
      [STS]: location.stsEndpoint,
      AWS_ROLE_ARN: location.roleArn,
      AWS_ROLE_SESSION_NAME: location.sessionName,
    };
  if ('profile' in location)
    return { ...server, [FILE]: location.credentialsFile, AWS_PROFILE: location.profile };
  return {
    ...server,
    AWS_ACCESS_KEY_ID: location.accessKeyId,
    AWS_SECRET_ACCESS_KEY: location.secretAccessKey,
    AWS_SESSION_TOKEN: location.sessionToken ?? '',
  };
}
