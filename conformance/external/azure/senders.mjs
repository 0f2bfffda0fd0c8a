// How the recorded requests of each API reach the server.
import { createHmac } from 'node:crypto';

async function ask(url, { method = 'GET', headers, body } = {}) {
  const response = await fetch(url, { method, headers, body: body ? JSON.stringify(body) : undefined });
  const text = await response.text();
  return { status: response.status, headers: response.headers, body: text ? JSON.parse(text) : undefined };
}

const segmentsOf = (path) => path.split('?')[0].split('/').filter(Boolean);
const typeOf = (path) => segmentsOf(path).findLast((_, at) => at % 2 === 0) ?? '';

/** Every scenario speaks as the client that needs all of Azure's headers. */
export function nosqlSender(server) {
  const send = ({ method, path, headers, body }) => {
    const segments = segmentsOf(path);
    const link =
      segments[0] === 'offers'
        ? (segments[1]?.toLowerCase() ?? '')
        : segments.slice(0, segments.length - (segments.length % 2)).join('/');
    const date = new Date().toUTCString();
    const signed = `${method.toLowerCase()}\n${typeOf(path)}\n${link}\n${date.toLowerCase()}\n\n`;
    const signature = createHmac('sha256', Buffer.from(server.key, 'base64')).update(signed).digest('base64');
    const own = {
      authorization: encodeURIComponent(`type=master&ver=1.0&sig=${signature}`),
      'x-ms-date': date,
      'user-agent': 'azsdk-rust-data_cosmos/0.21.0',
    };
    return ask(new URL(path, server.endpoint), { method, headers: { ...headers, ...own }, body });
  };
  return { send, typeOf, expected: (answer) => answer, cleanUp: () => server.reset() };
}

/** Success has one status, and a long operation counts by its outcome. */
export function managementSender(server) {
  const groups = new Set();
  const success = (status) => (status < 300 ? 200 : status);
  const complete = async (path, request) => {
    const answer = await ask(new URL(path, server.management), request);
    for (const poll = answer.headers.get('azure-asyncoperation'); poll !== null;) {
      const { body } = await ask(poll);
      if (body.status === 'Failed') return { ...answer, status: 400, body };
      if (body.status === 'Succeeded') break;
    }
    return { ...answer, status: success(answer.status) };
  };
  return {
    typeOf,
    async send({ path, ...request }) {
      const [group] = /^.*?\/resourceGroups\/[^/?]+/i.exec(path) ?? [];
      if (group !== undefined && !groups.has(group))
        await complete(`${group}?api-version=2021-04-01`, { method: 'PUT', body: { location: 'westus' } });
      if (group !== undefined) groups.add(group);
      return complete(path, request);
    },
    // The first body of a long operation shows a state in between.
    expected: ({ status, body, outcome, result }) => ({
      status: success(status),
      body: result ?? (outcome || status === 202 ? undefined : body),
    }),
    async cleanUp() {
      for (const group of groups) await complete(`${group}?api-version=2021-04-01`, { method: 'DELETE' });
    },
  };
}
