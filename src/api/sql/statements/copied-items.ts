/**
 * `POST /_statements/nosql`: upserts items that keep the `_ts` which they have in another account. Their time
 * to live counts from that `_ts`, so a copy expires with its source, and a later write renews it in full.
 */
import {
  extractPartitionKey,
  MODEL_ID_BYTES_MAX,
  readItem,
  splitPath,
  wantedMembers,
} from '../../../resource/index.ts';
import {
  type Statement,
  StatementError,
  type StatementResult,
  StatementWriteError,
  writeEach,
} from '../../protocol/index.ts';
import { decidedKeysOf } from '../handlers/deciding.ts';
import type { Service } from '../http/exchange.ts';

export async function writeCopiedItems(service: Service, statement: Statement): Promise<StatementResult> {
  const { engine } = service;
  const { database, container, transfer, isReadOnly } = statement;
  if (transfer?.action !== 'write' || transfer.keepsExisting)
    throw new StatementError(`A NoSQL statement takes only "items": "write", and replaces what exists.`);
  if (isReadOnly) throw new StatementWriteError('A read-only request cannot write items.');
  const path = { database, container };
  const { model, partitionKey: keyDefinition } = engine.resources.containerOf(path).definition;
  if (model !== undefined && model.api !== 'gremlin')
    throw new StatementError(`The container belongs to the ${model.api} API.`);
  await engine.resources.acceptCopies(path);
  const wanted = wantedMembers(keyDefinition.paths.map(splitPath));
  const isSerial = Boolean(decidedKeysOf(service, path)?.length);
  let charge = 0;
  const rows = await writeEach(transfer.rows, StatementError, async (row) => {
    const body = Buffer.from(row);
    const { members } = readItem(body, wanted, MODEL_ID_BYTES_MAX);
    const partitionKey = extractPartitionKey(keyDefinition, members);
    const target = { path, partitionKey, id: String(members.id), isForwardable: true, isSerial };
    const result = await engine.items.modify(target, () => ({ kind: 'put', body, isRestored: true }));
    charge += result.charge;
    return { statusCode: result.status };
  });
  return { rows, charge };
}
