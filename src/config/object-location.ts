import type { ObjectLocation } from '../base/index.ts';
import type { Environment } from './flags.ts';

const S3_URL = /^s3:\/\/([a-z\d][a-z\d.-]{1,61}[a-z\d])((?:\/(?!\.\.?(?:\/|$))[\w.=-]+)*)\/?$/;
const VARIABLES = ['AWS_ENDPOINT_URL', 'AWS_REGION', 'AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'] as const;

/** Whether the value of a flag that also takes a folder is meant as a bucket. */
export function isObjectUrl(text: string): boolean {
  return /^s3:\/\//i.test(text);
}

/**
 * Combines a flag's `s3://` URL with the four `AWS_` variables, or lists every problem. There is no default
 * and no other source of credentials. No message echoes a value.
 */
export function readObjectLocation(flag: string, url: string, env: Environment): ObjectLocation | string[] {
  const problems: string[] = [];
  const [, bucket, path = ''] = S3_URL.exec(url) ?? [];
  if (bucket === undefined)
    problems.push(`${flag} must be s3://BUCKET/PREFIX, where PREFIX has letters, digits and . _ - = /`);
  const values = VARIABLES.map((name) => env[name]?.trim() ?? '');
  const [endpoint = '', region = '', accessKeyId = '', secretAccessKey = ''] = values;
  const missing = VARIABLES.filter((_, at) => values[at] === '');
  if (missing.length > 0) problems.push(`${flag} s3://… needs ${missing.join(', ')} in the environment`);
  const isOrigin = /^https?:\/\/[^/@?#\\]+\/?$/.test(endpoint) && URL.canParse(endpoint);
  if (endpoint !== '' && !isOrigin)
    problems.push('AWS_ENDPOINT_URL must be https://HOST[:PORT] or http://HOST[:PORT]');
  if (!/^[\w-]*$/.test(region)) problems.push('AWS_REGION must be a name like us-east-1');
  if (!/^[!-~]*$/.test(accessKeyId)) problems.push('AWS_ACCESS_KEY_ID must be ASCII without spaces');
  if (bucket === undefined || problems.length > 0) return problems;
  const { origin } = new URL(endpoint);
  return { bucket, prefix: path.slice(1), endpoint: origin, region, accessKeyId, secretAccessKey };
}
