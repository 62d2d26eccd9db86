// Translates the namespaces and filters of LangGraph's store into queries.
import type { Document } from "bson";

export function pathOf(namespace: readonly string[]): string {
  if (!Array.isArray(namespace) || !namespace.every((label) => typeof label === "string" && !label.includes("."))) {
    throw new TypeError(`a namespace must be an array of strings without periods, not ${JSON.stringify(namespace)}`);
  }
  return namespace.map((label) => `${label}.`).join("");
}

export function under(prefix: readonly string[]): Document {
  const path = pathOf(prefix);
  return path ? { path: { $gte: path, $lt: `${path.slice(0, -1)}/` } } : {}; // "/" follows "."
}

function comparison(field: unknown, operator: string, operand: unknown): Document {
  const literal = { $literal: JSON.parse(JSON.stringify(operand ?? null)) }; // values are stored as their JSON too
  if (["$eq", "$ne", "$in"].includes(operator)) return { [operator]: [field, literal] };
  if (operator === "$nin") return { $not: [{ $in: [field, literal] }] };
  if (!["$gt", "$gte", "$lt", "$lte"].includes(operator)) {
    throw new TypeError(`unknown operator ${operator}; a filter can use $eq, $ne, $gt, $gte, $lt, $lte, $in and $nin`);
  }
  const sameType = typeof operand === "number" ? { $isNumber: field } : { $eq: [{ $type: field }, { $type: literal }] };
  return { $and: [sameType, { [operator]: [field, literal] }] };
}

function conditions(field: unknown, wanted: unknown): Document[] {
  if (!wanted || typeof wanted !== "object" || Array.isArray(wanted) || wanted instanceof Date) return [comparison(field, "$eq", wanted)];
  const entries = Object.entries(wanted);
  if (field !== "$value" && entries.some(([name]) => name.startsWith("$"))) return entries.map((entry) => comparison(field, ...entry));
  const inner = (name: string) => ({ $ifNull: [{ $getField: { field: { $literal: name }, input: field } }, null] });
  return [{ $eq: [{ $type: field }, "object"] }, ...entries.flatMap(([name, value]) => conditions(inner(name), value))];
}

/** An expression, because an ordinary filter would look into arrays and take a period in a name for a path. */
export function matching(filter?: Document): Document {
  return filter && Object.keys(filter).length ? { $expr: { $and: conditions("$value", filter) } } : {};
}
