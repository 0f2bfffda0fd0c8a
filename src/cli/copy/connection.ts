/** Parses connection strings. No message echoes a part of one, because any part may be a key. */
import { CommandError } from '../terminal.ts';

export interface Connection {
  readonly endpoint: string;
  readonly key: string;
}

const FORM = '"AccountEndpoint=https://…;AccountKey=…;", in quotes';

/** @throws CommandError that names `flag`. */
export function parseConnection(text: string | undefined, flag: string): Connection {
  if (text === undefined)
    throw new CommandError(`give ${flag} or ORRERY_${flag.slice(2).toUpperCase()}: ${FORM}`);
  const parts = text.split(';').filter((part) => part.trim() !== '');
  const partOf = (name: RegExp) =>
    parts
      .find((part) => name.test(part))
      ?.replace(name, '')
      .trim() ?? '';
  const endpoint = partOf(/^\s*AccountEndpoint\s*=/i);
  const key = partOf(/^\s*AccountKey\s*=/i);
  if (parts.length !== 2 || endpoint === '' || key === '')
    throw new CommandError(
      `${flag} must be the connection string of a NoSQL account, with only these parts: ${FORM}`,
    );
  if (!URL.canParse(endpoint) || !/^https?:\/\/[^/@?#\s]+\/*$/.test(endpoint))
    throw new CommandError(`the AccountEndpoint of ${flag} must be an http or https URL without a path`);
  if (!/^[A-Za-z0-9+/]+={0,2}$/.test(key))
    throw new CommandError(`the AccountKey of ${flag} must be in base64`);
  return { endpoint: new URL(endpoint).origin, key };
}
