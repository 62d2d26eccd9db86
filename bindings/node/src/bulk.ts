// bulkWrite: turns the driver's operations into one command.
import type { Document } from "bson";
import { deleteCommand, operators, replacement, updateCommand, withOptions } from "./commands";
import type { Connection } from "./connection";
import { setId, withoutEmptyId } from "./insert";
import type { BulkWriteOptions, BulkWriteResult } from "./types";

function commandOf(collection: string, operation: Document): Document {
  const kind = Object.keys(operation).join();
  const { document, filter, update, replacement: whole, ...options } = operation[kind] ?? {};
  switch (kind) {
    case "insertOne":
      return withOptions({ insert: collection, documents: [withoutEmptyId(document)] }, options);
    case "updateOne":
    case "updateMany":
      return updateCommand(collection, filter, operators(update), kind === "updateMany", options);
    case "replaceOne":
      return updateCommand(collection, filter, replacement(whole), false, options);
    case "deleteOne":
    case "deleteMany":
      return deleteCommand(collection, filter, kind === "deleteMany", options);
    default:
      throw new TypeError(`an operation is insertOne, updateOne, updateMany, replaceOne, deleteOne or deleteMany, not {${kind}}`);
  }
}

export async function bulkWrite(
  connection: Connection, collection: string, operations: readonly Document[], options?: BulkWriteOptions,
): Promise<BulkWriteResult> {
  const commands = operations.map((operation) => commandOf(collection, operation));
  const inserts = operations.flatMap(({ insertOne }, index) => (insertOne ? [{ index, document: insertOne.document }] : []));
  const reply = await connection.run(withOptions({ bulkWrite: 1, commands }, options));
  inserts.forEach(({ document }, i) => setId(document, reply.ids[i]));
  return {
    insertedCount: reply.nInserted,
    matchedCount: reply.nMatched,
    modifiedCount: reply.nModified,
    deletedCount: reply.nRemoved,
    upsertedCount: reply.nUpserted,
    insertedIds: Object.fromEntries(inserts.map(({ index }, i) => [index, reply.ids[i]])),
    upsertedIds: Object.fromEntries(reply.upserted.map(({ index, _id }: Document) => [index, _id])),
  };
}
