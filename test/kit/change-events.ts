/** Applies a change stream's event as a pipeline does that has no access to the collection. */
export function applyEvent(
  copy: Map<unknown, object>,
  { operationType, documentKey, fullDocument, updateDescription },
) {
  if (operationType === 'delete') return void copy.delete(documentKey._id);
  if (operationType !== 'update') return void copy.set(documentKey._id, fullDocument);
  const edit = (path: string, change) => {
    const names = path.split('.');
    const last = names.pop();
    const parent = names.reduce((value, name) => value?.[name], copy.get(documentKey._id));
    // A repeated event can name a place that a later event has removed.
    if (typeof parent === 'object' && parent !== null) change(parent, last);
  };
  for (const { field, newSize } of updateDescription.truncatedArrays)
    edit(field, (parent, name) => parent[name]?.splice?.(newSize));
  for (const path of updateDescription.removedFields) edit(path, (parent, name) => delete parent[name]);
  for (const [path, value] of Object.entries(updateDescription.updatedFields))
    edit(path, (parent, name) => {
      while (Array.isArray(parent) && parent.length < Number(name)) parent.push(null);
      parent[name] = value;
    });
}
