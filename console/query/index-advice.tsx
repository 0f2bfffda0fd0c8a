/** Index advice, with a button that applies it to the container's indexing policy. */

import { manage } from '../api/http.ts';
import { explainStale, ifMatch, segmentsOf } from '../api/items.ts';
import { chooseRegions, pathOf, sql } from '../api/sql.ts';
import type { ContainerName, Topology } from '../api/types.ts';
import { ask } from '../ui/dialog.tsx';
import { Button } from '../ui/parts.tsx';

type Lists = Record<string, unknown[] | undefined>;
/** Parts to add to a policy, and under `remove` those to take out. */
type Change = Lists & { remove?: Lists };

const ADVICE = /\s*Change the indexing policy: (\{.*\})$/s;

/** Splits the refusal of a query from the advice at its end. */
export function splitAdvice(message: string): [refusal: string, advice: string | undefined] {
  return [message.replace(ADVICE, ''), ADVICE.exec(message)?.[1]];
}

/** The same for each spelling of a path, such as `/email/?` and `/"email"/?`. */
const identityOf = (value: unknown) =>
  JSON.stringify(value, (name, member) => (name === 'path' ? segmentsOf(member) : member));

async function apply(name: ContainerName, { remove, ...added }: Change): Promise<void> {
  const { writer } = chooseRegions(await manage<Topology>('GET', 'topology'));
  const { body } = await sql(writer, 'GET', pathOf(name));
  const policy = body.indexingPolicy as Lists;
  if (Object(policy).indexingMode === 'none')
    throw new Error('Indexing is off. Switch it on in the settings first.');
  const without = (list: unknown[] = [], parts: unknown[] = []) =>
    list.filter((part) => !parts.some((other) => identityOf(other) === identityOf(part)));
  const before = identityOf(policy);
  for (const [list, parts] of Object.entries(remove ?? {})) policy[list] = without(policy[list], parts);
  for (const [list, parts = []] of Object.entries(added))
    policy[list] = [...(policy[list] ?? []), ...without(parts, policy[list])];
  // A policy cannot both include and exclude a path.
  policy.excludedPaths = without(policy.excludedPaths, added.includedPaths);
  if (identityOf(policy) === before) throw new Error('The indexing policy already follows this advice.');
  await sql(writer, 'PUT', pathOf(name), body, ifMatch(body)).catch(explainStale);
}

export function ApplyAdvice({ container, advice }: { container: ContainerName; advice: string }) {
  const change = () =>
    ask({
      title: `Change the indexing policy of ${container.container}?`,
      text: 'The container builds the index in the background, and writes then cost a little more.',
      action: 'Apply',
      run: () => apply(container, JSON.parse(advice)),
    });
  return <Button onClick={change}>Apply</Button>;
}

export function IndexAdvice(props: { container: ContainerName; advice: string }) {
  return (
    <div class="notice good row">
      <strong>Change the indexing policy</strong>
      <code class="grow">{props.advice}</code>
      <ApplyAdvice {...props} />
    </div>
  );
}
