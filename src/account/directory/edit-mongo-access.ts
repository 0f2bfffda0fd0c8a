import { DatabaseError } from '../../errors/index.ts';
import { type MongoAccess, mongoAccessOf } from '../security/mongo-access.ts';
import type { Directory } from './directory.ts';

const ATTEMPTS_MAX = 200;

/** Changes MongoDB's users and roles by compare-and-set. After a concurrent change, `edit` runs again. */
export async function editMongoAccess(
  directory: Pick<Directory, 'state' | 'execute'>,
  edit: (access: MongoAccess) => MongoAccess,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const old = mongoAccessOf(directory.state);
    const mongo = { ...edit(old), version: old.version + 1 };
    try {
      return await directory.execute({ kind: 'changeSecurity', security: { mongo } });
    } catch (error) {
      const isOvertaken = error instanceof DatabaseError && error.kind.status === 412;
      if (!isOvertaken || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}
