// A cheap client of one container of the SQL API, for comparisons in which every request differs.
import { Connection } from './connection.mjs';
import { idOf, keyHeader, QUERY_HEADERS } from './requests.mjs';
import { call, requestBytes } from './wire.mjs';

export class SqlClient {
  #port;
  #link;
  #idle = [];

  constructor(port, containerLink) {
    this.#port = port;
    this.#link = containerLink;
  }

  readRequest(number) {
    const link = `${this.#link}/docs/${idOf(number)}`;
    return { method: 'GET', target: `/${link}`, type: 'docs', link, headers: keyHeader(number) };
  }

  writeRequest(number, text, isUpsert) {
    const headers = { 'content-type': 'application/json', 'x-ms-documentdb-is-upsert': isUpsert };
    return this.#post({ ...headers, ...keyHeader(number) }, text);
  }

  /** `value` is the parameter `@p`. */
  queryRequest(query, value) {
    const parameters = value === undefined ? [] : [{ name: '@p', value }];
    return this.#post(
      { ...QUERY_HEADERS, 'x-ms-max-item-count': 10_000 },
      JSON.stringify({ query, parameters }),
    );
  }

  #post(headers, body) {
    return { method: 'POST', target: `/${this.#link}/docs`, type: 'docs', link: this.#link, headers, body };
  }

  /** The parsed rows of a query's first page, or the one item of a response. */
  async rows(request) {
    const body = await call(this.#port, { ...request, body: request.body && JSON.parse(request.body) });
    return body.Documents ?? [body];
  }

  /** Reads all pages of a query. Returns the status, which must be successful or one of `expected`. */
  async send(request, expected = [], isFirstPageEnough = false) {
    const line = this.#idle.pop() ?? this.#connect();
    const status = await new Promise((resolve, reject) => {
      Object.assign(line, { resolve, reject });
      line.connection.send(requestBytes(request));
    });
    this.#idle.push(line);
    if (status >= 300 && !expected.includes(status))
      throw new Error(`${request.method} ${request.target}: ${status}`);
    const token = isFirstPageEnough
      ? undefined
      : /^x-ms-continuation: *(.*)/im.exec(line.connection.head)?.[1];
    if (token === undefined) return status;
    return this.send({ ...request, headers: { ...request.headers, 'x-ms-continuation': token } }, expected);
  }

  #connect() {
    const line = {};
    const fail = (error) => {
      this.#idle = this.#idle.filter((other) => other !== line);
      line.reject(error);
    };
    line.connection = new Connection(this.#port, (status) => line.resolve(status), fail);
    return line;
  }
}
