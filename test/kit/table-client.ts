import { createHmac } from 'node:crypto';
import { type ApiEndpoint, KEYS, USER } from './api-deployment.ts';

/** A client of the Table API in a simulated region. It signs with SharedKey. */
export function tableClient(endpoint: ApiEndpoint, key = KEYS.primary) {
  async function send(method: string, target: string, content: unknown = '', extra = {}) {
    const headers = {
      'content-type': 'application/json',
      'x-ms-date': new Date(endpoint.nowMs()).toUTCString(),
      ...extra,
    };
    const signed = [
      method,
      '',
      headers['content-type'],
      headers['x-ms-date'],
      `/${USER}${target.split('?')[0]}`,
    ];
    const signature = createHmac('sha256', Buffer.from(key, 'base64'))
      .update(signed.join('\n'))
      .digest('base64');
    const response = await endpoint.handle({
      method,
      target,
      headers: { authorization: `SharedKey ${USER}:${signature}`, ...headers },
      body: Buffer.from(typeof content === 'string' ? content : JSON.stringify(content)),
      secure: false,
    });
    const text = String(response.body ?? '');
    const header = (name) => response.headers.find((_, at) => response.headers[at - 1] === name);
    return {
      status: response.status,
      text,
      header,
      json: text.startsWith('{') ? JSON.parse(text) : undefined,
    };
  }

  /** The entities of all pages. */
  async function query(table: string, options = {}) {
    const { json, text, status, header } = await send('GET', `/${table}()?${new URLSearchParams(options)}`);
    if (status !== 200) throw new Error(text);
    const NextPartitionKey = header('x-ms-continuation-NextPartitionKey');
    const NextRowKey = header('x-ms-continuation-NextRowKey');
    if (NextPartitionKey === undefined) return json.value;
    return [...json.value, ...(await query(table, { ...options, NextPartitionKey, NextRowKey }))];
  }

  const batch = (body: string) =>
    send('POST', '/$batch', body, { 'content-type': 'multipart/mixed; boundary=b' });
  return { send, query, batch };
}

/** A batch as the legacy Python client writes it: LF line ends and relative URLs. */
export function changeset(operations: [method: string, target: string, entity: object][]): string {
  const parts = operations.map(
    ([method, target, entity]) =>
      `--c\nContent-Type: application/http\n\n${method} ${target} HTTP/1.1\n` +
      `Content-Type: application/json\n\n${JSON.stringify(entity)}\n`,
  );
  return `--b\nContent-Type: multipart/mixed; boundary="c"\n\n${parts.join('')}--c--\n--b--`;
}
