// Turns the arguments of methods into commands. The library checks names and types of all fields.
import type { Document } from "bson";
import type { DeleteOptions, Keys, UpdateOptions } from "./types";

const DIRECTIONS = new Map<unknown, number>([["asc", 1], ["ascending", 1], ["desc", -1], ["descending", -1]]);

/** The fields, followed by the options that are defined. An option cannot replace a field. */
export function withOptions(fields: Document, options: Document = {}): Document {
  if (typeof options !== "object") throw new TypeError(`options must be an object, not a ${typeof options}`);
  for (const name in options) {
    if (options[name] === undefined) continue;
    if (name in fields) throw new TypeError(`${name} cannot be set as an option here`);
    fields[name] = options[name];
  }
  return fields;
}

/** The document of a sort or an index, from any of the driver's forms. */
export function keysOf(keys: Keys<unknown> | undefined): Map<string, unknown> | undefined {
  if (keys === undefined) return undefined;
  const items = typeof keys === "string" ? [keys] : Array.isArray(keys) || keys instanceof Map ? [...keys] : Object.entries(keys);
  const isPair = items.length === 2 && (typeof items[1] === "number" || DIRECTIONS.has(items[1]));
  const pairs = (isPair ? [items] : items).map((item) => (typeof item === "string" ? [item, 1] : item));
  return new Map(pairs.map(([field, kind]) => [field, DIRECTIONS.get(kind) ?? kind]));
}

function hasOperators(document: Document): boolean {
  const [first] = document instanceof Map ? document.keys() : Object.keys(document ?? {});
  return String(first).startsWith("$");
}

/** The library would take a document without operators for a replacement, and drop all other fields. */
export function operators(update: Document): Document {
  if (hasOperators(update) || (Array.isArray(update) && update.length > 0)) return update;
  throw new TypeError("an update needs operators, such as {$set: {...}}; use replaceOne to replace a document");
}

export function replacement(document: Document): Document {
  if (Array.isArray(document)) throw new TypeError("a replacement must be an object; use updateOne for a pipeline");
  if (!hasOperators(document)) return document;
  throw new TypeError("the first field of a replacement cannot begin with $; use updateOne for operators, or put _id first");
}

export function updateCommand(collection: string, q: Document, u: Document, multi: boolean, options: UpdateOptions = {}): Document {
  const { durability, actor, ...others } = withOptions({}, options);
  return withOptions({ update: collection, updates: [withOptions({ q, u, multi }, others)] }, { durability, actor });
}

export function deleteCommand(collection: string, q: Document, many: boolean, options: DeleteOptions = {}): Document {
  const { durability, actor, ...others } = withOptions({}, options);
  return withOptions({ delete: collection, deletes: [withOptions({ q, limit: many ? 0 : 1 }, others)] }, { durability, actor });
}
