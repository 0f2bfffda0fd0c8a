import { providerAt } from '../api/provider.ts';
import type { Place } from '../api/types.ts';
import { placeLabel } from '../map/actions.tsx';
import { ask } from '../ui/dialog.tsx';
import { Badge, Button, Card, type Option, Table } from '../ui/parts.tsx';
import { FromProvider, listAt, type Resource, type Scopes } from './resources.tsx';

type Account = Resource<{
  provisioningState: string;
  /** The default account has none. */
  instanceId?: string;
  locations?: { locationName: string }[];
  consistencyPolicy?: { defaultConsistencyLevel: string };
}>;

const ACCOUNTS = '/providers/Microsoft.DocumentDB/databaseAccounts';
const LEVELS = ['Strong', 'Session', 'ConsistentPrefix', 'Eventual'];

function askForAccount({ group }: Scopes, places: Place[], accounts: Account[]): void {
  const options = places.map((place): Option => [place.name, placeLabel(place), Boolean(place.deniedBy)]);
  ask({
    title: 'New account',
    text: 'An account has its own data, keys and endpoints. Add further regions on its map.',
    action: 'Create',
    initial: { name: '', region: places.find(({ deniedBy }) => !deniedBy)?.name ?? '', level: 'Session' },
    fields: () => [
      { name: 'name', label: 'Name', hint: '3 to 44 lower-case letters, digits and hyphens.' },
      { name: 'region', label: 'Region', options },
      { name: 'level', label: 'Consistency', options: LEVELS },
    ],
    run({ name, region, level }) {
      // The same request would change an account that exists.
      if (accounts.some((other) => other.name === name.toLowerCase()))
        throw new Error('An account of this name exists.');
      return providerAt('PUT', `${group}${ACCOUNTS}/${encodeURIComponent(name)}`, {
        location: region,
        properties: {
          databaseAccountOfferType: 'Standard',
          locations: [{ locationName: region, failoverPriority: 0 }],
          consistencyPolicy: { defaultConsistencyLevel: level },
        },
      });
    },
  });
}

function askToDeleteAccount({ id, name }: Account): void {
  ask({
    title: `Delete the account ${name}?`,
    text: 'All its data is deleted in every region. Only a backup can bring it back.',
    action: 'Delete',
    isDestructive: true,
    initial: { typed: '' },
    fields: () => [{ name: 'typed', label: "Type the account's name" }],
    run({ typed }) {
      if (typed !== name) throw new Error(`Type ${name} to delete it.`);
      return providerAt('DELETE', id);
    },
  });
}

function rowOf(account: Account, current: string) {
  const { id, name, properties } = account;
  const { provisioningState: state, instanceId, locations = [], consistencyPolicy } = properties;
  const tone = state === 'Succeeded' ? 'good' : state === 'Failed' ? 'bad' : 'warn';
  return [
    <strong class="wrapping">{name}</strong>,
    <Badge tone={tone}>{state === 'Succeeded' ? 'Running' : state}</Badge>,
    <span class="wrapping">{locations.map(({ locationName }) => locationName).join(', ') || '–'}</span>,
    consistencyPolicy?.defaultConsistencyLevel ?? '–',
    name === current ? (
      <span class="muted">This account</span>
    ) : (
      <div class="row compact">
        <Button label={`Open ${name}`} onClick={() => location.assign(`${id}/management/index.html`)}>
          Open
        </Button>
        {instanceId && (
          <Button label={`Delete ${name}`} onClick={() => askToDeleteAccount(account)}>
            Delete
          </Button>
        )}
      </div>
    ),
  ];
}

export function Accounts() {
  const load = ({ account, subscription }: Scopes) =>
    Promise.all([listAt<Account>(subscription + ACCOUNTS), listAt<Place>(`${account}/availableLocations`)]);
  return (
    <FromProvider subject="Further accounts" load={load}>
      {([accounts, places], scopes) => (
        <Card
          title="Accounts"
          actions={
            <Button kind="primary" onClick={() => askForAccount(scopes, places, accounts)}>
              New account
            </Button>
          }
        >
          <Table
            head={['Account', 'State', 'Regions', 'Consistency', 'Actions']}
            rows={accounts.map((account) => rowOf(account, scopes.account.replace(/^.*\//, '')))}
          />
        </Card>
      )}
    </FromProvider>
  );
}
