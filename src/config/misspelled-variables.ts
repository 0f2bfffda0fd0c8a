import { nearestName } from '../base/index.ts';
import { COMMANDS } from './commands.ts';
import type { Environment } from './flags.ts';
import { variableOf } from './option.ts';

const PREFIX = 'ORRERY_';

/**
 * A sentence for each variable that no command reads, and that nearly spells one. It is no refusal, because
 * scripts and Kubernetes set variables of their own with the prefix.
 */
export function misspelledVariables(env: Environment): string[] {
  const variables = COMMANDS.flatMap(({ options }) =>
    Object.entries(options).map(([name, option]) => variableOf(name, option)),
  );
  const known = withoutPrefix(variables);
  return withoutPrefix(Object.keys(env)).flatMap((name) => {
    const nearest = known.includes(name) ? undefined : nearestName(name, known);
    return nearest === undefined ? [] : `${PREFIX}${name} is ignored; did you mean ${PREFIX}${nearest}?`;
  });
}

function withoutPrefix(names: readonly string[]): string[] {
  return names.filter((name) => name.startsWith(PREFIX)).map((name) => name.slice(PREFIX.length));
}
