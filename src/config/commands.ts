/** Every command of `orrery`. Each `--help` and docs/reference/configuration.md are made from this table. */
import { BACKUP_OPTIONS, RESTORE_OPTIONS, SALVAGE_OPTIONS } from './backup-options.ts';
import { CREDENTIALS_OPTIONS, INIT_OPTIONS, NODE_OPTIONS, UP_OPTIONS } from './cluster-options.ts';
import {
  FAULT_OPTIONS,
  HOME_OPTIONS,
  MOVE_OPTIONS,
  RANGE_OPTIONS,
  REGION_OPTIONS,
  REPORT_OPTIONS,
  SHARDS_OPTIONS,
} from './control-options.ts';
import { COPY_OPTIONS, DATA_OPTIONS, EXPORT_OPTIONS, IMPORT_OPTIONS, QUERY_OPTIONS } from './data-options.ts';
import { EMULATOR_OPTIONS } from './emulator-options.ts';
import type { OptionTable } from './option.ts';
import { CLIENT_OPTIONS, EXPLAIN_OPTIONS, OPTIONS } from './options.ts';

export interface Command {
  /** The words after `orrery`. */
  readonly name: string;
  readonly summary: string;
  /** Each form of the command line, with its meaning if the summary does not give it. */
  readonly usage: readonly (readonly [form: string, meaning?: string])[];
  readonly example: string;
  readonly options: OptionTable;
}

export const COMMANDS: readonly Command[] = [
  {
    name: 'start',
    summary: 'Run a server.',
    usage: [['orrery start [flags]']],
    example: 'orrery start --regions "West US,Japan East" --write single --data ./data',
    options: OPTIONS,
  },
  {
    name: 'emulator',
    summary: "Run a server with the flags, ports and log lines of Microsoft's Linux emulator.",
    usage: [['orrery emulator [flags]']],
    example: 'orrery emulator --protocol https --enable-explorer false',
    options: EMULATOR_OPTIONS,
  },
  {
    name: 'status',
    summary: 'Show regions, replication and containers. Exits with 1 unless ready.',
    usage: [['orrery status [flags]']],
    example: 'orrery status --port 9000 --json',
    options: CLIENT_OPTIONS,
  },
  {
    name: 'regions',
    summary: 'List, add, remove and reorder regions, set their roles, or force a failover.',
    usage: [
      ['orrery regions list', 'List the regions by failover priority.'],
      ['orrery regions add REGION', 'Add a region. It serves once it has caught up.'],
      ['orrery regions remove REGION', 'Remove a region, after the others have replicated its writes.'],
      ['orrery regions role REGION ROLE', 'Make a region read, write or read-write, without losing a write.'],
      ['orrery regions offline REGION', 'Take a lost region offline. A write region fails over.'],
      ['orrery regions online REGION', 'Let an offline region rejoin.'],
      ['orrery regions order REGION …', 'Set the failover priorities, highest first.'],
      ['orrery failover REGION', 'Change the write region without losing a write.'],
    ],
    example: 'orrery regions add "Japan East"',
    options: { ...REGION_OPTIONS, ...CLIENT_OPTIONS },
  },
  {
    name: 'failover',
    summary: 'Change the write region without losing a write.',
    usage: [['orrery failover REGION [flags]']],
    example: 'orrery failover "North Europe"',
    options: { shard: REGION_OPTIONS.shard, ...CLIENT_OPTIONS },
  },
  {
    name: 'home',
    summary: 'Choose which writes of a database or container one region decides.',
    usage: [
      ['orrery home', 'List the homes, and what merges.'],
      ['orrery home DATABASE[/CONTAINER] REGION', 'Set or move a home, without losing a write.'],
      ['orrery home DATABASE[/CONTAINER] REGION --force', 'Move a home that cannot be reached.'],
      ['orrery home DATABASE[/CONTAINER] --merge', 'Keep every write local.'],
      ['orrery home DATABASE[/CONTAINER] --none', 'Bring back the default.'],
    ],
    example: 'orrery home shop/stock "North Europe"',
    options: { ...HOME_OPTIONS, ...CLIENT_OPTIONS },
  },
  {
    name: 'fault',
    summary: 'Inject, list and heal faults.',
    usage: [
      ['orrery fault list', 'List the active faults.'],
      [
        'orrery fault add KIND …',
        'KIND is cut, isolate, delay, duplicate, reorder, throttle, pause, skew or drift.',
      ],
      [
        'orrery fault add request --effect EFFECT …',
        'Strike --count requests, or a share of them: --probability.',
      ],
      ['orrery fault remove ID | --all', 'Heal one fault, or all.'],
      [
        'orrery fault kill|start|wipe|collect REGION',
        'Crash a region, start it again, delete its data, or garbage-collect its merge state.',
      ],
      ['orrery fault quiesce', 'Heal all faults, start all regions and wait until they converge.'],
    ],
    example: 'orrery fault add delay --from "West US" --to "North Europe" --ms 300',
    options: { ...FAULT_OPTIONS, ...CLIENT_OPTIONS },
  },
  {
    name: 'report',
    summary: 'Show what the requests so far have cost. Exits with 1 on a regression.',
    usage: [['orrery report [--budget FILE] [--baseline FILE] [flags]']],
    example: 'orrery report --format html --baseline main.json',
    options: REPORT_OPTIONS,
  },
  {
    name: 'query',
    summary: 'Print the rows of a query as a table, or as JSON Lines with --json.',
    usage: [['orrery query DATABASE/CONTAINER QUERY [flags]']],
    example: 'orrery query shop/orders "SELECT * FROM c WHERE c.total > 10"',
    options: { ...QUERY_OPTIONS, ...DATA_OPTIONS },
  },
  {
    name: 'explain',
    summary: 'Run one page of a NoSQL query, and show its plan and cost.',
    usage: [['orrery explain DATABASE/CONTAINER QUERY [flags]']],
    example: 'orrery explain shop/orders "SELECT * FROM c ORDER BY c.total"',
    options: { ...EXPLAIN_OPTIONS, ...DATA_OPTIONS },
  },
  {
    name: 'import',
    summary: 'Load items from JSON, CSV, a workbook, a dump or a graph.',
    usage: [
      ['orrery import DATABASE/CONTAINER FILE [flags]'],
      ['orrery import [DATABASE] FOLDER [flags]', 'Load a folder of mongodump.'],
    ],
    example: 'orrery import shop/orders orders.csv --partition-key /customer',
    options: { ...IMPORT_OPTIONS, ...DATA_OPTIONS },
  },
  {
    name: 'export',
    summary: 'Save items as JSON, JSON Lines or CSV.',
    usage: [['orrery export DATABASE/CONTAINER [--to FILE] [flags]']],
    example: 'orrery export shop/orders --to orders.jsonl',
    options: { ...EXPORT_OPTIONS, ...DATA_OPTIONS },
  },
  {
    name: 'copy',
    summary: 'Copy an account, database or container between two servers, or to or from Azure.',
    usage: [
      ['orrery copy [DATABASE[/CONTAINER]] --from CONNECTION --to CONNECTION [--follow|--verify] [flags]'],
    ],
    example: 'orrery copy shop --from "$AZURE" --to "$LOCAL" --follow',
    options: COPY_OPTIONS,
  },
  {
    name: 'split',
    summary: 'Split a partition key range: the largest, unless --range names one.',
    usage: [['orrery split DATABASE/CONTAINER [--range ID] [flags]']],
    example: 'orrery split shop/orders --range 0',
    options: RANGE_OPTIONS,
  },
  {
    name: 'merge',
    summary: 'Merge two neighbouring ranges: the smallest, unless --range names one.',
    usage: [['orrery merge DATABASE/CONTAINER [--range ID] [flags]']],
    example: 'orrery merge shop/orders --range 1',
    options: RANGE_OPTIONS,
  },
  {
    name: 'move',
    summary: 'Move a range to another shard: the largest, unless --range names one.',
    usage: [['orrery move DATABASE/CONTAINER --shard N [--range ID] [flags]']],
    example: 'orrery move shop/orders --shard 1',
    options: MOVE_OPTIONS,
  },
  {
    name: 'shards',
    summary: 'List the shards, or add or remove some in a running cluster.',
    usage: [
      ['orrery shards list', 'List the shards with their log groups and ranges.'],
      ['orrery shards add N', 'Add N shards. The balancer then moves ranges to them.'],
      ['orrery shards remove N', 'Drain the N highest shards, and retire them. 0 calls that off.'],
    ],
    example: 'orrery shards add 4',
    options: SHARDS_OPTIONS,
  },
  {
    name: 'backup',
    summary: 'Back up a running server to a folder, once or continuously.',
    usage: [['orrery backup --to DIR [--continuous] [--keep DURATION] [flags]']],
    example: 'orrery backup --to ./backups --continuous --keep 7d',
    options: BACKUP_OPTIONS,
  },
  {
    name: 'restore',
    summary: 'Restore a container, a database or a whole account from a backup.',
    usage: [['orrery restore (DATABASE[/CONTAINER] | --data NEW | --list) --from DIR [--at TIME] [flags]']],
    example: 'orrery restore shop/orders --from ./backups --at 2027-01-05T10:00:00Z',
    options: RESTORE_OPTIONS,
  },
  {
    name: 'salvage',
    summary: 'Keep what is intact in a damaged data directory, and list what is not.',
    usage: [['orrery salvage [--data DIR] [flags]']],
    example: 'orrery salvage --data ./.orrery',
    options: SALVAGE_OPTIONS,
  },
  {
    name: 'cluster up',
    summary: 'Run a whole cluster on this machine, with etcd and PostgreSQL.',
    usage: [['orrery cluster up [flags]']],
    example: 'orrery cluster up --regions "West US,North Europe" --nodes 2',
    options: UP_OPTIONS,
  },
  {
    name: 'cluster init',
    summary: "Create a cluster's account, certificate authority and credentials.",
    usage: [['orrery cluster init DIR --directory URL --region "NAME=URL" … [flags]']],
    example: 'orrery cluster init ./prod --directory etcd://e1:2379 --region "West US=https://us.example"',
    options: INIT_OPTIONS,
  },
  {
    name: 'cluster credentials',
    summary: "Renew a cluster's credentials, and add those of new regions.",
    usage: [['orrery cluster credentials DIR [--region "NAME=URL" …] [flags]']],
    example: 'orrery cluster credentials ./prod --region "Japan East=https://jp.example"',
    options: CREDENTIALS_OPTIONS,
  },
  {
    name: 'node',
    summary: 'Run one node of a cluster.',
    usage: [['orrery node --cluster FILE --advertise HOST --log URL [flags]']],
    example:
      'orrery node --cluster ./prod/West-US.json --advertise us-1.internal --log postgres://pg1/orrery',
    options: NODE_OPTIONS,
  },
];
