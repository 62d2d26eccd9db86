// Since version 6, TypeScript loads the types of Node only if they are named.
/// <reference types="node" preserve="true" />
export { Client, type ClientOptions, type ReadOptions } from "./client";
export * from "./errors";
export type { Change, ChangeOptions, ChangePage, Hold } from "./feed";
export type { Data, KeyRange, RangeOptions, Row } from "./keys";
export type { TlsOptions } from "./node";
export { type CallOptions, type Message, ServiceClient, type ServiceOptions, type StreamOptions } from "./service";
export type { Transaction } from "./transaction";
