/** `multipart/mixed` bodies of HTTP messages. Input is Latin-1 text, so that bodies keep their bytes. */
import type { HttpRequest, HttpResponse } from '../../runtime/index.ts';
import { TableError } from './errors.ts';

export interface Part {
  readonly headers: Record<string, string>;
  readonly content: string;
}

const HEAD_LENGTH_MAX = 32_768;
const REASONS: Readonly<Record<number, string>> = {
  200: 'OK',
  201: 'Created',
  204: 'No Content',
  400: 'Bad Request',
  403: 'Forbidden',
  404: 'Not Found',
  409: 'Conflict',
  412: 'Precondition Failed',
};

function malformed(what: string): TableError {
  return new TableError('InvalidInput', `The batch is malformed: ${what}.`);
}

/** Undefined if the media type is not `multipart/mixed`. */
export function boundaryOf(contentType = ''): string | undefined {
  return /^multipart\/mixed\b.*?boundary="?([^";]{1,200})/i.exec(contentType)?.[1];
}

/** Returns at most `countMax` + 1 parts. Lines may end with LF alone. */
export function readParts(text: string, boundary: string | undefined, countMax: number): Part[] {
  if (boundary === undefined) throw malformed('it needs the type multipart/mixed with a boundary');
  const end = text.indexOf(`\n--${boundary}--`);
  if (end < 0) throw malformed('the closing boundary is missing');
  return `\n${text.slice(0, end)}`
    .split(`\n--${boundary}`, countMax + 2)
    .slice(1)
    .map(readPart);
}

/** Skips the first line, which is the rest of a boundary or a request line. */
function readPart(text: string): Part {
  const blank = /\n\r?\n/.exec(text);
  const head = text.slice(0, blank?.index);
  if (head.length > HEAD_LENGTH_MAX) throw malformed('the headers of a part are too long');
  const headers: Record<string, string> = Object.create(null);
  for (const line of head.trimEnd().split('\n').slice(1)) {
    const colon = line.indexOf(':');
    if (colon < 0) throw malformed('a header has no colon');
    headers[line.slice(0, colon).trim().toLowerCase()] = line.slice(colon + 1).trim();
  }
  return { headers, content: blank === null ? '' : text.slice(blank.index + blank[0].length) };
}

export function readEmbeddedRequest(part: Part, secure: boolean): HttpRequest {
  const text = part.content.trimStart();
  const [, method, target] = /^([A-Z]+) (.+) HTTP\/1\.[01]/.exec(text) ?? [];
  if (method === undefined || target === undefined) throw malformed('a part has no request line');
  const { headers, content } = readPart(text);
  const body = Buffer.from(content, 'latin1');
  return { method, target: Buffer.from(target, 'latin1').toString(), headers, body, secure };
}

export function embedResponse({ status, headers, body }: HttpResponse, contentId: number): string {
  const lines = ['Content-Type: application/http', 'Content-Transfer-Encoding: binary', ''];
  lines.push(`HTTP/1.1 ${status} ${REASONS[status] ?? 'Error'}`, `Content-ID: ${contentId}`);
  for (let at = 0; at < headers.length; at += 2) lines.push(`${headers[at]}: ${headers[at + 1]}`);
  return [...lines, 'DataServiceVersion: 3.0;', '', body ?? ''].join('\r\n');
}

export function writeParts(boundary: string, parts: readonly string[]): { type: string; body: string } {
  const body = `${parts.map((part) => `--${boundary}\r\n${part}\r\n`).join('')}--${boundary}--`;
  return { type: `multipart/mixed; boundary=${boundary}`, body };
}
