// Inserts any number of documents, in as many commands as the library's limits need.
import type { Document } from "bson";
import { checked } from "./codec";
import type { Connection } from "./connection";
import { LockstepError } from "./errors";

const BATCH_DOCUMENTS = 10_000;
const BATCH_BYTES = 16 << 20;

/** The store makes an _id only if the field is missing. */
export function withoutEmptyId(document: Document): Document {
  if (!document || document._id != null || !Object.hasOwn(document, "_id")) return document;
  const copy = { ...document };
  delete copy._id;
  return copy;
}

/** Adds the _id to the caller's object, as the driver does, unless the object is frozen. */
export function setId(document: Document, id: unknown): void {
  if (document._id == null) Reflect.set(document, "_id", id);
}

/** Checks all documents first, so that a value of a wrong type writes nothing. */
function batchesOf(documents: readonly Document[]): Document[][] {
  const batches: Document[][] = [];
  let batch: Document[] = [];
  let size = Infinity;
  for (const document of documents) {
    const { copy, bytes } = checked(withoutEmptyId(document));
    if (!(copy instanceof Map)) throw new TypeError("each document must be an object");
    if (batch.length === BATCH_DOCUMENTS || size + bytes > BATCH_BYTES) {
      batches.push((batch = []));
      size = 0;
    }
    batch.push(copy);
    size += bytes;
  }
  return batches;
}

/** A failure of the whole command counts for its first document. */
async function insertBatch(connection: Connection, command: Document): Promise<Document> {
  try {
    return await connection.run(command);
  } catch (error) {
    if (!(error instanceof LockstepError) || command.atomic || error.code === "E_COMMAND") throw error;
    return { ids: [], writeErrors: [{ ...error.details, index: 0 }], ...error.details };
  }
}

/** `command` lacks the documents. Returns their ids. */
export async function insertMany<Id>(connection: Connection, command: Document, documents: readonly Document[]): Promise<Id[]> {
  if (!Array.isArray(documents)) throw new TypeError("insertMany takes an array of documents; use insertOne for one");
  const originals = [...documents];
  const batches = batchesOf(originals);
  const ids: Id[] = [];
  const writeErrors: Document[] = [];
  let sent = 0;
  for (const batch of command.atomic && batches.length > 1 ? [batches.flat()] : batches) {
    const reply = await insertBatch(connection, { ...command, documents: batch });
    ids.push(...reply.ids);
    for (const error of reply.writeErrors ?? []) writeErrors.push({ ...error, index: sent + error.index });
    sent += batch.length;
    if (writeErrors.length > 0 && (command.ordered !== false || ids.length + writeErrors.length < sent)) break;
  }
  if (writeErrors.length > 0) throw new LockstepError({ ...writeErrors[0], writeErrors, ids });
  originals.forEach((document, index) => setId(document, ids[index]));
  return ids;
}
