import { type PageProps, TabbedPage } from '../ui/tabbed-page.tsx';
import { Accounts } from './accounts.tsx';
import { Backups } from './backups.tsx';
import { Fences } from './fences.tsx';
import { Network } from './network.tsx';
import { Roles } from './roles.tsx';

export function AdminPage(account: PageProps) {
  return (
    <TabbedPage
      title="Administration"
      text="The server's accounts, who may reach this one, where its data may go, and its backups."
      tabs={[
        { name: 'accounts', title: 'Accounts', View: Accounts },
        { name: 'roles', title: 'Roles', View: Roles },
        { name: 'network', title: 'IP rules', View: Network },
        { name: 'fences', title: 'Geo-fences', View: Fences },
        { name: 'backups', title: 'Backups', View: Backups },
      ]}
      {...account}
    />
  );
}
