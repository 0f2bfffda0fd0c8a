import { providerAt } from '../api/provider.ts';
import type { Place } from '../api/types.ts';
import { ask, askToDelete } from '../ui/dialog.tsx';
import { Badge, Button, Card, Empty, Table } from '../ui/parts.tsx';
import type { PageProps } from '../ui/tabbed-page.tsx';
import { FromProvider, listAt, type Resource, type Scopes, splitList } from './resources.tsx';

type Fence = Resource<{
  scope: string;
  enforcementMode: string;
  parameters: Record<string, { value: string[] | string }>;
}>;
type Location = Place & { boundary: string; cloud: string };

const POLICIES = '/providers/Microsoft.Authorization';
/** The policy definition and the parameter that fence by each field of a location. */
const KINDS = {
  name: {
    label: 'Regions',
    definition: 'e56962a6-4747-49cd-b67b-bf8b01975c4c',
    parameter: 'listOfAllowedLocations',
  },
  boundary: { label: 'Data residency boundaries', definition: 'allowed-boundaries', parameter: 'boundaries' },
  cloud: { label: 'Clouds', definition: 'allowed-clouds', parameter: 'clouds' },
};
type Kind = keyof typeof KINDS;

function askForFence({ group, subscription }: Scopes, fences: Fence[], places: Location[]): void {
  const choices = (kind: Kind) => [...new Set(places.map((place) => place[kind]))].sort();
  ask({
    title: 'New geo-fence',
    text: 'No account in its scope can gain a region outside the fence. Regions that exist stay.',
    action: 'Create',
    initial: { name: '', kind: 'boundary', allowed: '', scope: subscription },
    fields: ({ kind }) => [
      { name: 'name', label: 'Name' },
      {
        name: 'kind',
        label: 'Fence by',
        options: Object.entries(KINDS).map(([name, { label }]) => [name, label]),
      },
      {
        name: 'allowed',
        label: 'Allowed, separated by commas',
        hint:
          kind === 'name'
            ? 'For example: West Europe, North Europe'
            : `Any of: ${choices(kind as Kind).join(', ')}`,
      },
      {
        name: 'scope',
        label: 'Scope',
        options: [
          [subscription, 'All accounts'],
          [group, scopeText(group)],
        ],
      },
    ],
    run({ name, kind, allowed, scope }) {
      if (fences.some((other) => other.name.toLowerCase() === name.toLowerCase()))
        throw new Error('A geo-fence of this name exists.');
      const { definition, parameter } = KINDS[kind as Kind];
      return providerAt('PUT', `${scope}${POLICIES}/policyAssignments/${encodeURIComponent(name)}`, {
        properties: {
          policyDefinitionId: `${POLICIES}/policyDefinitions/${definition}`,
          parameters: { [parameter]: { value: splitList(allowed) } },
        },
      });
    },
  });
}

function scopeText(scope: string): string {
  const group = scope.split(/\/resourceGroups\//i)[1];
  return group === undefined ? 'All accounts' : `The resource group ${group}`;
}

function rowOf({ id, name, properties: { scope, parameters, enforcementMode } }: Fence) {
  const allowed = Object.values(KINDS).flatMap(({ parameter }) => parameters[parameter]?.value ?? []);
  const isEnforced =
    enforcementMode !== 'DoNotEnforce' && !/^(audit|disabled)$/i.test(`${parameters.policyEffect?.value}`);
  const remove = () =>
    askToDelete(`the geo-fence ${name}`, 'Data can then be copied to regions that it keeps out.', () =>
      providerAt('DELETE', id),
    );
  return [
    <strong class="wrapping">{name}</strong>,
    <span class="wrapping">{allowed.join(', ')}</span>,
    <span class="wrapping">{scopeText(scope)}</span>,
    <Badge tone={isEnforced ? 'good' : 'plain'}>{isEnforced ? 'Enforced' : 'Not enforced'}</Badge>,
    <div class="row compact">
      <Button label={`Delete ${name}`} onClick={remove}>
        Delete
      </Button>
    </div>,
  ];
}

export function Fences({ topology }: PageProps) {
  const load = ({ account, subscription }: Scopes) =>
    Promise.all([
      listAt<Fence>(`${subscription}${POLICIES}/policyAssignments`),
      listAt<Location>(`${account}/availableLocations`),
    ]);
  return (
    <FromProvider subject="Geo-fences" load={load}>
      {([fences, places], scopes) => {
        const allowed = places.filter(({ deniedBy }) => !deniedBy).map(({ name }) => name);
        const policies = new Set(places.flatMap(({ deniedBy }) => deniedBy ?? []));
        const outside = places.filter(
          ({ name, deniedBy }) => deniedBy && topology.regions.some((own) => own.name === name),
        );
        return (
          <>
            <Card
              title="Geo-fences"
              actions={
                <Button kind="primary" onClick={() => askForFence(scopes, fences, places)}>
                  New geo-fence
                </Button>
              }
            >
              {fences.length === 0 ? (
                <Empty
                  title="No geo-fences"
                  text="A geo-fence limits the regions that an account may copy its data to."
                />
              ) : (
                <Table head={['Geo-fence', 'Allows', 'Scope', 'State', 'Actions']} rows={fences.map(rowOf)} />
              )}
            </Card>
            <Card title={`This account may use ${allowed.length} of ${places.length} regions`}>
              {outside.length > 0 && (
                <p class="notice warn">
                  It already has regions outside a fence: {outside.map(({ name }) => name).join(', ')}.
                </p>
              )}
              <p>{allowed.join(', ')}</p>
              {policies.size > 0 && (
                <p class="muted">The others are kept out by: {[...policies].join(', ')}.</p>
              )}
            </Card>
          </>
        );
      }}
    </FromProvider>
  );
}
