import { type Disk, readWholeFile } from '../../runtime/index.ts';
import { ObjectStoreError } from './object-store.ts';

/** Reads the file at each call, since another program renews it. During a rewrite, the last token serves. */
export function tokenFileReader(disk: Disk | undefined, path: string): () => Promise<string> {
  let token: string | undefined;
  return async () => {
    const text = disk ? await readWholeFile(disk, path).then(String, () => '') : '';
    token = /^[!-~]+$/.exec(text.trim())?.[0] ?? token;
    if (token === undefined) throw new ObjectStoreError(`${path} is unreadable, or has no token`);
    return token;
  };
}
