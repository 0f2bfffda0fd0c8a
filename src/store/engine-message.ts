import { isUtf8 } from 'node:buffer';

/** The message of an error. The patched engine gives the UTF-8 of a path as one character for each byte. */
export function messageOf({ message }: Error): string {
  const bytes = Buffer.from(message, 'latin1');
  return isUtf8(bytes) && bytes.toString('latin1') === message ? bytes.toString() : message;
}
