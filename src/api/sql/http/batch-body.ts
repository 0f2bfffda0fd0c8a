import type { IndexingChoice, Preconditions } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { TEXT_LENGTH_MAX, toJsonText } from '../encodings/binary-json.ts';
import { decodeOperations, isHybridRow, type OperationRow } from '../encodings/hybrid-row.ts';
import { JsonScanner } from './json-scanner.ts';

const OPERATION_TYPES = ['Create', 'Upsert', 'Read', 'Delete', 'Replace', 'Patch'] as const;
export type BatchOperationType = (typeof OPERATION_TYPES)[number];

/** A validated operation. Its body is JSON text, and supplies the id if the operation has none. */
export interface BatchOperation extends OperationRow {
  readonly type: BatchOperationType;
}

const INDEXING = ['Include', 'Exclude'] as const;
const OPERATIONS_MAX = 100;
const NO_BODY = Buffer.alloc(0);

/** @throws DatabaseError `BadRequest` unless the body is at most 100 operations, in JSON or HybridRow. */
export function parseBatch(body: Buffer): BatchOperation[] {
  const operations: BatchOperation[] = [];
  let lengthLeft = TEXT_LENGTH_MAX;
  const add = (row: OperationRow) => {
    // Checked early: a body can hold a hundred thousand operations, and parsing does not yield.
    if (operations.length === OPERATIONS_MAX) {
      throw new DatabaseError(
        'BadRequest',
        `Batch request has more operations than what is supported. The limit is ${OPERATIONS_MAX}.`,
      );
    }
    const type = OPERATION_TYPES.find((known) => known.toLowerCase() === row.type.toLowerCase());
    if (type === undefined)
      throw new DatabaseError('BadRequest', `The batch operation type '${row.type}' is not known.`);
    const resourceBody = toJsonText(row.resourceBody, lengthLeft);
    lengthLeft -= resourceBody.length;
    operations.push({ ...row, type, resourceBody, id: row.id ?? idWithin(resourceBody) });
  };
  if (isHybridRow(body)) {
    for (const row of decodeOperations(body)) add(row);
  } else {
    const scanner = new JsonScanner(body);
    scanner.elements(() => add(parseOperation(scanner)));
    scanner.end();
  }
  return operations;
}

function parseOperation(scanner: JsonScanner): OperationRow {
  const members: Record<string, string> = {};
  let item: ReturnType<JsonScanner['item']> | undefined;
  scanner.members((name) => {
    // Clients differ in the case of names.
    const key = name.toLowerCase();
    if (key === 'resourcebody') {
      item = scanner.item();
      return;
    }
    const parsed = scanner.value();
    if (typeof parsed === 'string' || parsed === true) members[key] = String(parsed);
  });
  return {
    type: members.operationtype ?? '',
    id: members.id ?? item?.id,
    partitionKey: members.partitionkey,
    ifMatch: members.ifmatch,
    ifNoneMatch: members.ifnonematch,
    indexingDirective: members.indexingdirective,
    isMinimal: members.minimalreturnpreference === 'true',
    resourceBody: item?.text ?? NO_BODY,
  };
}

/** The options of an operation in the engine's form. */
export function optionsOf({
  ifMatch,
  ifNoneMatch,
  indexingDirective,
}: BatchOperation): Preconditions & IndexingChoice {
  const indexing = INDEXING.find((name) => name.toLowerCase() === indexingDirective?.toLowerCase());
  return {
    ...(ifMatch !== undefined && { ifMatch }),
    ...(ifNoneMatch !== undefined && { ifNoneMatch }),
    ...(indexing !== undefined && { indexing }),
  };
}

export function idWithin(item: Buffer): string | undefined {
  try {
    return item.length === 0 ? undefined : new JsonScanner(item).item().id;
  } catch {
    // The engine refuses the malformed item, and the other operations of a bulk request proceed.
    return undefined;
  }
}
