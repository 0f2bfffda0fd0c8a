import type { OptionTable } from './option.ts';
import { ALLOW_PARTIAL, CLIENT_OPTIONS, OPTIONS } from './options.ts';

const FOLDER = { type: 'text', placeholder: 'DIR', default: undefined, variable: false } as const;

/** What `orrery backup` takes. */
export const BACKUP_OPTIONS = {
  to: { ...FOLDER, help: 'Folder, s3://… or azblob://…: a new one, or an earlier backup of this account.' },
  continuous: {
    type: 'switch',
    default: false,
    variable: false,
    help: 'Copy new writes every second until interrupted.',
  },
  keep: {
    ...FOLDER,
    placeholder: 'DURATION',
    help: 'Prune what no restore within this time needs, like 90s, 30m, 12h or 7d.',
  },
  encryptionKeyFile: {
    ...OPTIONS.encryptionKeyFile,
    help: 'Keys that encrypt the backup, the newest first.',
  },
  allowPartial: ALLOW_PARTIAL,
  ...CLIENT_OPTIONS,
  key: OPTIONS.key,
} as const satisfies OptionTable;

/** What `orrery restore` takes. */
export const RESTORE_OPTIONS = {
  from: { ...FOLDER, help: 'Folder, s3://BUCKET/PREFIX or azblob://CONTAINER/PREFIX of the backup.' },
  data: { ...FOLDER, help: 'The data directory to create; it must be new or empty.' },
  at: {
    ...FOLDER,
    placeholder: 'TIME',
    help: 'Moment to restore, like 2027-01-05T10:00:00Z; by default the last that has the data.',
  },
  as: {
    ...FOLDER,
    placeholder: 'NAME',
    help: 'Restore the database or container under another name.',
  },
  list: {
    type: 'switch',
    default: false,
    variable: false,
    help: 'List the drops that the backup has recorded, each with its --at.',
  },
  disableTtl: {
    type: 'switch',
    default: false,
    variable: false,
    help: 'Switch expiry off in every container, to get back what has expired since.',
  },
  allowedRegions: {
    ...OPTIONS.allowedRegions,
    help: 'With --data: a geo-fence in place of those that the backup violates.',
  },
  encryptionKeyFile: { ...OPTIONS.encryptionKeyFile, help: 'Keys that open an encrypted backup.' },
  allowPartial: ALLOW_PARTIAL,
  ...CLIENT_OPTIONS,
  key: OPTIONS.key,
} as const satisfies OptionTable;

/** What `orrery salvage` takes. */
export const SALVAGE_OPTIONS = {
  data: { ...OPTIONS.data, help: 'The data directory. No server may be running on it.' },
  json: CLIENT_OPTIONS.json,
} as const satisfies OptionTable;
