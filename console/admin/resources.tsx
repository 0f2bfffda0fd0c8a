/** The provider's resources, as the administration pages load them. */
import type { ComponentChildren as Children } from 'preact';
import { providerAt, resourceId } from '../api/provider.ts';
import { Loaded } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';
import { NotInCluster } from '../ui/tabbed-page.tsx';

export interface Resource<Properties> {
  id: string;
  name: string;
  properties: Properties;
}

/** The resource ids of this account and of what contains it. */
export interface Scopes {
  account: string;
  group: string;
  subscription: string;
}

export async function listAt<T>(path: string): Promise<T[]> {
  return (await providerAt<{ value: T[] }>('GET', path)).value;
}

interface Props<T> {
  /** What needs the provider, as the subject of a sentence. */
  subject: string;
  load: (scopes: Scopes) => Promise<T>;
  children: (data: T, scopes: Scopes) => Children;
}

/** Loads from the provider. A cluster has none until its upgrade ends, and the page then says so. */
export function FromProvider<T>({ subject, load, children }: Props<T>) {
  const loading = useLoad(async () => {
    const account = await resourceId();
    if (account === undefined) return null;
    const upTo = (segment: string) => account.slice(0, account.lastIndexOf(segment));
    const scopes = { account, group: upTo('/providers/'), subscription: upTo('/resourceGroups/') };
    return { scopes, data: await load(scopes) };
  }, []);
  const text = `${subject} need the resource-provider API, which starts when every node has been upgraded.`;
  return (
    <Loaded from={loading}>
      {(found) => (found ? children(found.data, found.scopes) : <NotInCluster text={text} />)}
    </Loaded>
  );
}

/** The entries of a text field that takes a list. @throws Error if it has none. */
export function splitList(text: string): string[] {
  const entries = text
    .split(',')
    .map((entry) => entry.trim())
    .filter(Boolean);
  if (entries.length === 0) throw new Error('The list needs at least one entry.');
  return entries;
}
