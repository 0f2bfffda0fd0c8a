import { providerAt } from '../api/provider.ts';
import type { Overview } from '../api/types.ts';
import { ask, askToDelete } from '../ui/dialog.tsx';
import { Badge, Button, Card, Empty, type Option, Table } from '../ui/parts.tsx';
import type { PageProps } from '../ui/tabbed-page.tsx';
import { FromProvider, listAt, type Resource, type Scopes, splitList } from './resources.tsx';

type Role = Resource<{ roleName: string; type: string; permissions: { dataActions: string[] }[] }>;
type Assignment = Resource<{ roleDefinitionId: string; principalId: string; scope: string }>;

const ROOT = 'Microsoft.DocumentDB/databaseAccounts/';
const CONTAINERS = `${ROOT}sqlDatabases/containers/`;
const ACTIONS =
  'readMetadata, items/read, items/create, items/replace, items/upsert, items/delete, items/*, executeQuery, ' +
  'readChangeFeed, executeStoredProcedure, manageConflicts, *';

const shortAction = (action: string) => action.replace(CONTAINERS, '').replace(ROOT, '');
const fullAction = (action: string) => (action === 'readMetadata' ? ROOT : CONTAINERS) + action;

/** `crypto.randomUUID` needs a secure context, which a console on plain HTTP is not. */
function newGuid(): string {
  const digits = (length: number) =>
    Array.from(crypto.getRandomValues(new Uint8Array(length)), (byte) => (byte % 16).toString(16)).join('');
  return [8, 4, 4, 4, 12].map(digits).join('-');
}

function askForRole({ account }: Scopes): void {
  ask({
    title: 'New role',
    action: 'Create',
    initial: { roleName: '', actions: 'readMetadata, items/read, executeQuery' },
    fields: () => [
      { name: 'roleName', label: 'Name' },
      { name: 'actions', label: 'Actions, separated by commas', hint: `Any of: ${ACTIONS}` },
    ],
    run: ({ roleName, actions }) =>
      providerAt('PUT', `${account}/sqlRoleDefinitions/${newGuid()}`, {
        properties: {
          roleName,
          type: 'CustomRole',
          assignableScopes: [account],
          permissions: [{ dataActions: splitList(actions).map(fullAction) }],
        },
      }),
  });
}

function askForAssignment({ account }: Scopes, roles: Role[], { databases, containers }: Overview): void {
  const scopes = databases.flatMap((name): Option[] => [
    [`/dbs/${name}`, name],
    ...containers
      .filter(({ database }) => database === name)
      .map(({ container }): Option => [`/dbs/${name}/colls/${container}`, `${name} / ${container}`]),
  ]);
  ask({
    title: 'Assign a role',
    action: 'Assign',
    initial: { principalId: '', roleDefinitionId: roles[0]?.id ?? '', scope: '' },
    fields: () => [
      {
        name: 'principalId',
        label: 'Principal',
        hint: "The id of a user, application or group in the caller's token.",
      },
      {
        name: 'roleDefinitionId',
        label: 'Role',
        options: roles.map(({ id, properties }) => [id, properties.roleName]),
      },
      { name: 'scope', label: 'Scope', options: [['', 'The whole account'], ...scopes] },
    ],
    run: (values) =>
      providerAt('PUT', `${account}/sqlRoleAssignments/${newGuid()}`, {
        properties: { ...values, principalId: values.principalId.trim(), scope: account + values.scope },
      }),
  });
}

function roleRow({ id, properties: { roleName, type, permissions } }: Role, assignments: Assignment[]) {
  const isAssigned = assignments.some(({ properties }) => properties.roleDefinitionId === id);
  const remove = () =>
    askToDelete(`the role ${roleName}`, 'Nobody holds this role.', () => providerAt('DELETE', id));
  const custom = isAssigned ? (
    <Badge tone="info">In use</Badge>
  ) : (
    <div class="row compact">
      <Button label={`Delete ${roleName}`} onClick={remove}>
        Delete
      </Button>
    </div>
  );
  return [
    <strong class="wrapping">{roleName}</strong>,
    <code class="wrapping">
      {permissions.flatMap(({ dataActions }) => dataActions.map(shortAction)).join(', ')}
    </code>,
    type === 'BuiltInRole' ? <Badge>Built in</Badge> : custom,
  ];
}

function assignmentRow({ id, properties }: Assignment, roles: Role[], { account }: Scopes) {
  const { principalId, roleDefinitionId, scope } = properties;
  const roleName = roles.find((role) => role.id === roleDefinitionId)?.properties.roleName;
  const revoke = () =>
    ask({
      title: `Revoke the role of ${principalId}?`,
      text: `Requests that need the role ${roleName} are refused from now on.`,
      action: 'Revoke',
      isDestructive: true,
      run: () => providerAt('DELETE', id),
    });
  return [
    <code class="wrapping">{principalId}</code>,
    <span class="wrapping">{roleName}</span>,
    <span class="wrapping">{scope.slice(account.length) || 'The whole account'}</span>,
    <div class="row compact">
      <Button label={`Revoke the role of ${principalId}`} onClick={revoke}>
        Revoke
      </Button>
    </div>,
  ];
}

export function Roles({ overview }: PageProps) {
  const load = ({ account }: Scopes) =>
    Promise.all([
      listAt<Role>(`${account}/sqlRoleDefinitions`),
      listAt<Assignment>(`${account}/sqlRoleAssignments`),
    ]);
  return (
    <FromProvider subject="Roles" load={load}>
      {([roles, assignments], scopes) => (
        <>
          <Card
            title="Assignments"
            actions={
              <Button kind="primary" onClick={() => askForAssignment(scopes, roles, overview)}>
                Assign a role
              </Button>
            }
          >
            {assignments.length === 0 ? (
              <Empty
                title="Nobody holds a role"
                text="A role gives the holder of a bearer token access to the NoSQL API."
              />
            ) : (
              <Table
                head={['Principal', 'Role', 'Scope', 'Actions']}
                rows={assignments.map((assignment) => assignmentRow(assignment, roles, scopes))}
              />
            )}
          </Card>
          <Card title="Roles" actions={<Button onClick={() => askForRole(scopes)}>New role</Button>}>
            <Table
              head={['Role', 'Allows', 'Status']}
              rows={roles.map((role) => roleRow(role, assignments))}
            />
          </Card>
        </>
      )}
    </FromProvider>
  );
}
