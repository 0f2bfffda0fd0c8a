import { listAccounts } from '../api/provider.ts';
import { Select } from './parts.tsx';
import { href, route, useLoad } from './state.ts';

/** Leads to the console of another account, if the server hosts several. */
export function AccountPicker({ current }: { current: string }) {
  const { data: accounts = [] } = useLoad(listAccounts, []);
  if (accounts.length < 2) return null;
  const value = accounts.find(({ name }) => name === current)?.id ?? '';
  return (
    <Select
      label="Account"
      value={value}
      options={accounts.map(({ id, name }) => [id, name])}
      onChange={(id) => location.assign(`${id}/management/index.html${href(route.value.page)}`)}
    />
  );
}
