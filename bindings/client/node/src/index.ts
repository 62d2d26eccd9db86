export { Client, type ClientOptions, type ReadOptions } from "./client";
export * from "./errors";
export type { Change, ChangeOptions, ChangePage, Hold } from "./feed";
export type { Data, KeyRange, RangeOptions, Row } from "./keys";
export type { TlsOptions } from "./node";
export type { Transaction } from "./transaction";
