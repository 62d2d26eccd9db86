export { Binary, BSONRegExp, Decimal128, Double, EJSON, Int32, Long, MaxKey, MinKey, ObjectId, Timestamp, UUID, type Document } from "bson";
export { Collection } from "./collection";
export { ChangeStream, Cursor, FindCursor } from "./cursor";
export { Embedder, type EmbedderOptions } from "./embedder";
export { LockstepError } from "./errors";
export * from "./memory";
export * from "./store";
export { Transaction } from "./transaction";
export * from "./types";
