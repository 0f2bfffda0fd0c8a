/** A container's default time to live, which each API sets in its own way. */
import { explainStale, ifMatch, type Scope } from '../api/items.ts';
import type { Item } from '../api/json.ts';
import { pathOf, runStatement, sql } from '../api/sql.ts';
import { ask } from '../ui/dialog.tsx';
import { formatCount } from '../ui/format.ts';
import { Button, Card, Loaded } from '../ui/parts.tsx';
import { useLoad } from '../ui/state.ts';
import { cqlName } from './catalog-actions.ts';
import { cqlText } from './cql-cells.ts';
import { listIndexes, runCommand } from './mongo-documents.ts';

/** `seconds` is -1 if only items with a `ttl` of their own expire, and undefined if none do. */
interface Setting {
  seconds?: number;
  write(seconds?: number): Promise<unknown>;
}

const UNITS = { day: 86_400, hour: 3600, minute: 60, second: 1 };
const MODES = { off: 'Off', own: 'Only items with their own ttl', on: 'After a time' };

async function readSqlSetting(scope: Scope): Promise<Setting> {
  const { body } = await sql(scope.reader, 'GET', pathOf(scope));
  return {
    seconds: body.defaultTtl as number | undefined,
    write: (defaultTtl) =>
      sql(scope.writer, 'PUT', pathOf(scope), { ...body, defaultTtl }, ifMatch(body)).catch(explainStale),
  };
}

async function readMongoSetting(scope: Scope): Promise<Setting> {
  const indexes = (await listIndexes(scope)).filter((one) => Object.keys(one.key as Item).join() === '_ts');
  const index = indexes.find((one) => 'expireAfterSeconds' in one);
  const name = (index ?? indexes[0])?.name;
  const { container } = scope;
  // One command makes each change, so that a refusal leaves the old time. Azure lacks `collMod`.
  const run = (command: object) => runCommand(scope.writer, scope, command, { lenient: true });
  return {
    seconds: index?.expireAfterSeconds as number | undefined,
    async write(expireAfterSeconds) {
      if (expireAfterSeconds === undefined) return index && run({ dropIndexes: container, index: name });
      if (name !== undefined) return run({ collMod: container, index: { name, expireAfterSeconds } });
      return run({
        createIndexes: container,
        indexes: [{ key: { _ts: 1 }, name: '_ts_1', expireAfterSeconds }],
      });
    },
  };
}

async function readCqlSetting(scope: Scope): Promise<Setting> {
  const where = `keyspace_name = ${cqlText(scope.database)} AND table_name = ${cqlText(scope.container)}`;
  const { rows } = await runStatement(
    scope.reader,
    'cassandra',
    scope,
    `SELECT * FROM system_schema.tables WHERE ${where}`,
  );
  return {
    seconds: Number((rows[0] as Item | undefined)?.default_time_to_live) || undefined,
    write: (seconds = 0) =>
      runStatement(
        scope.writer,
        'cassandra',
        scope,
        `ALTER TABLE ${cqlName(scope.container)} WITH default_time_to_live = ${seconds}`,
      ),
  };
}

function inUnits(seconds: number): [amount: number, unit: string] {
  const [unit, length] = Object.entries(UNITS).find(([, length]) => seconds % length === 0) ?? ['second', 1];
  return [seconds / length, unit];
}

function describe(seconds?: number): string {
  if (seconds === undefined) return MODES.off;
  return seconds < 0 ? MODES.own : `${formatCount(...inUnits(seconds))} after the last write`;
}

function askForTimeToLive({ api }: Scope, { seconds, write }: Setting): void {
  const [amount, unit] = inUnits(seconds !== undefined && seconds > 0 ? seconds : 30 * UNITS.day);
  // A row's own TTL always applies, and an entity cannot have one.
  const modes = Object.entries(MODES).filter(
    ([mode]) => mode !== 'own' || seconds === -1 || (api !== 'cassandra' && api !== 'table'),
  );
  ask({
    title: 'Change the time to live',
    text:
      api === 'cassandra'
        ? 'It applies to later writes.'
        : 'Items that are older than the new time are deleted at once, in every region.',
    action: 'Apply',
    isDestructive: api !== 'cassandra',
    initial: {
      mode: seconds === undefined ? 'off' : seconds < 0 ? 'own' : 'on',
      amount: String(amount),
      unit,
    },
    fields: ({ mode }) => [
      { name: 'mode', label: 'Expiry', options: modes },
      mode === 'on' && { name: 'amount', label: 'Length', type: 'number' },
      mode === 'on' && {
        name: 'unit',
        label: 'Unit',
        options: Object.keys(UNITS).map((name) => [name, `${name}s`]),
      },
    ],
    async run({ mode, amount, unit }) {
      if (mode !== 'on') return write(mode === 'own' ? -1 : undefined);
      const wanted = Math.round(Number(amount) * UNITS[unit as keyof typeof UNITS]);
      if (!(wanted >= 1)) throw new Error('The time must be at least one second.');
      return write(wanted);
    },
  });
}

export function TimeToLive({ scope }: { scope: Scope }) {
  const read =
    scope.api === 'mongo' ? readMongoSetting : scope.api === 'cassandra' ? readCqlSetting : readSqlSetting;
  const setting = useLoad(() => read(scope), [scope.reader, scope.writer]);
  const { data } = setting;
  return (
    <Card
      title="Time to live"
      actions={data && <Button onClick={() => askForTimeToLive(scope, data)}>Change time to live</Button>}
    >
      <Loaded from={setting}>{({ seconds }) => <p class="figure">{describe(seconds)}</p>}</Loaded>
    </Card>
  );
}
