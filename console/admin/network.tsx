import { provider } from '../api/provider.ts';
import { ask } from '../ui/dialog.tsx';
import { Badge, Button, Card, Empty, Table } from '../ui/parts.tsx';
import { FromProvider, type Resource, splitList } from './resources.tsx';

interface Access {
  ipRules: { ipAddressOrRange: string }[];
  publicNetworkAccess: 'Enabled' | 'Disabled';
}

const readAccess = async () => (await provider<Resource<Access>>('GET', '')).properties;
const rulesOf = ({ ipRules }: Access) => ipRules.map(({ ipAddressOrRange }) => ipAddressOrRange);

/** Reads the rules again first, so that a rule that somebody else has added meanwhile stays. */
async function changeRules(change: (rules: string[]) => string[]): Promise<void> {
  const rules = new Set(change(rulesOf(await readAccess())));
  await provider('PATCH', '', {
    properties: { ipRules: [...rules].map((rule) => ({ ipAddressOrRange: rule })) },
  });
}

function askToAdd(isFirst: boolean): void {
  ask({
    title: isFirst ? 'Admit only these addresses?' : 'Admit further addresses',
    text: isFirst
      ? 'The first rule locks out every other address. That can include your applications, and this browser as it reads data.'
      : undefined,
    action: isFirst ? 'Lock out all others' : 'Add',
    isDestructive: isFirst,
    initial: { added: '' },
    fields: () => [{ name: 'added', label: 'IPv4 addresses or CIDR ranges, separated by commas' }],
    run: ({ added }) => changeRules((rules) => [...rules, ...splitList(added)]),
  });
}

function askToRemove(rule: string, isLast: boolean): void {
  ask({
    title: `Remove the rule ${rule}?`,
    text: isLast
      ? 'This is the last rule. Without it, the account admits every address.'
      : 'Clients at these addresses are locked out, unless another rule admits them.',
    action: 'Remove',
    isDestructive: true,
    run: () => changeRules((rules) => rules.filter((other) => other !== rule)),
  });
}

function askToSwitch(isPublic: boolean): void {
  ask({
    title: isPublic ? 'Disable network access?' : 'Enable network access?',
    text: isPublic
      ? "Every client on another machine is locked out of the account's data, whatever the IP rules say."
      : 'Clients on other machines can connect again, as far as the IP rules admit them.',
    action: isPublic ? 'Disable' : 'Enable',
    isDestructive: isPublic,
    run: () =>
      provider('PATCH', '', { properties: { publicNetworkAccess: isPublic ? 'Disabled' : 'Enabled' } }),
  });
}

export function Network() {
  return (
    <FromProvider subject="IP rules" load={readAccess}>
      {(access) => {
        const rules = rulesOf(access);
        const isPublic = access.publicNetworkAccess === 'Enabled';
        const rows = rules.map((rule) => [
          <code>{rule}</code>,
          <div class="row compact">
            <Button label={`Remove ${rule}`} onClick={() => askToRemove(rule, rules.length === 1)}>
              Remove
            </Button>
          </div>,
        ]);
        return (
          <>
            <section class="card row">
              <h2>Network access</h2>
              <Badge tone={isPublic ? 'good' : 'warn'}>{isPublic ? 'Enabled' : 'This machine only'}</Badge>
              <span class="grow" />
              <Button onClick={() => askToSwitch(isPublic)}>
                {isPublic ? 'Disable' : 'Enable'} network access
              </Button>
            </section>
            <Card
              title="IP rules"
              actions={
                <Button kind="primary" onClick={() => askToAdd(rules.length === 0)}>
                  Add a rule
                </Button>
              }
            >
              {rules.length === 0 ? (
                <Empty
                  title="No IP rules"
                  text="Without rules, no client is refused because of its address."
                />
              ) : (
                <Table head={['Admitted addresses', 'Actions']} rows={rows} />
              )}
            </Card>
          </>
        );
      }}
    </FromProvider>
  );
}
