import type { HttpRequest } from '../../../runtime/index.ts';

const USER_AGENTS = {
  dotnet: 'cosmos-netstandard-sdk/',
  go: 'azsdk-go-azcosmos/',
  java: 'azsdk-java-cosmos/',
  javascript: 'azure-cosmos-js/',
  // The asynchronous client appends `-async`.
  python: 'azsdk-python-cosmos',
  rust: 'azsdk-rust-cosmos',
} as const;

/** Whether the request comes from that official client, by its user agent. */
export function isFrom({ headers }: Pick<HttpRequest, 'headers'>, client: keyof typeof USER_AGENTS): boolean {
  return headers['user-agent']?.includes(USER_AGENTS[client]) === true;
}
