/** Reads the shipped unit files as systemd would. A directive that it does not know is an error. */
import { basename } from 'node:path';

/** These concern stopping, restarting and limits. */
const IGNORED = ['ExecReload', 'KillMode', 'Restart', 'RestartSec', 'LimitNOFILE'];
/** From systemd's range for dynamic users. */
const DYNAMIC_ID = 61_234;

const quote = (word: string) => `'${word.replaceAll("'", "'\\''")}'`;
const assignmentsOf = (text: string) =>
  [...text.matchAll(/^(\w+)=(.*)$/gm)].map(([, name, value]) => [name, value]);

/** A shell script for root that prepares and becomes the service. `read` gives a file of the machine. */
export async function startScript(path: string, read: (path: string) => Promise<string>): Promise<string> {
  const service = /^\[Service\]\n([\s\S]*?)^\[/m.exec(await read(path))[1].replaceAll('%S', '/var/lib');
  if (/^[^#\n].*%/m.test(service)) throw new Error(`${path} has a specifier other than %S`);
  const directives = assignmentsOf(service);
  const known = new Set(IGNORED);
  const all = (wanted: string) => {
    known.add(wanted);
    return directives.filter(([name]) => name === wanted).map(([, value]) => value);
  };
  const isDynamic = all('DynamicUser')[0] === 'yes';
  const [user = isDynamic ? DYNAMIC_ID : 'root'] = all('User');
  const credentials = `/run/credentials/${basename(path)}`;
  const variables = all('Environment').flatMap((line) =>
    assignmentsOf(/^"(.*)"$/.exec(line)?.[1] ?? line.replaceAll(' ', '\n')),
  );
  for (const file of all('EnvironmentFile')) variables.push(...assignmentsOf(await read(file)));
  const env = { CREDENTIALS_DIRECTORY: credentials, ...Object.fromEntries(variables) };
  const words = all('ExecStart')[0]
    .split(' ')
    .map((word) => word.replace(/\$\{(\w+)\}/g, (_all, name) => env[name]));
  const [mode = '0755'] = all('StateDirectoryMode');
  const [added] = all('SupplementaryGroups');
  const groups = added ? `--groups ${added}` : isDynamic ? '--clear-groups' : '--init-groups';
  const lines = [
    `install -d -o ${user} -m 0500 ${credentials}`,
    ...all('LoadCredential').map((pair) => {
      const [name, source] = pair.split(':');
      return `install -o ${user} -m 0400 ${source} ${credentials}/${name}`;
    }),
    ...all('StateDirectory').map((name) => `install -d -o ${user} -m ${mode} /var/lib/${name}`),
    isDynamic ? 'HOME=/' : `HOME=~${user}`,
    ...Object.entries(env).map((pair) => `export ${quote(pair.join('='))}`),
    'cd /',
    `exec setpriv --reuid ${user} --regid ${user} ${groups} ${words.map(quote).join(' ')}`,
  ];
  const unknown = directives.find(([name]) => !known.has(name));
  if (unknown !== undefined) throw new Error(`${path} has the unknown directive ${unknown[0]}`);
  return lines.join('\n');
}
