// Decodes the protobuf in which Kubernetes stores its objects. A field that kubernetes_fields.json lacks is shown by its number.
import { type Bytes, escapeBytes, plainText } from "./bytes";
import table from "./kubernetes_fields.json";

export type Fields = Record<string, unknown>;

const DEPTH_MAX = 32;
const FIELDS_MAX = 200_000;
const packages = new Map<string, string>(Object.entries(table.packages));
const messages = new Map<string, string>(Object.entries(table.messages));

type WireValue = Bytes | bigint;

function* wireFields(bytes: Bytes): Generator<[number, WireValue]> {
  let at = 0;
  function varint(): bigint {
    let value = 0n;
    for (let shift = 0n; shift < 70n && at < bytes.length; shift += 7n) {
      const byte = bytes.charCodeAt(at++);
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return BigInt.asIntN(64, value);
    }
    throw new Error("a number is cut off");
  }
  function take(length: number): Bytes {
    if (length < 0 || at + length > bytes.length) throw new Error("a field is cut off");
    return bytes.slice(at, (at += length));
  }
  while (at < bytes.length) {
    const tag = Number(varint());
    const type = tag % 8;
    if (tag < 8 || ![0, 1, 2, 5].includes(type)) throw new Error("a field has an invalid tag");
    yield [(tag - type) / 8, type === 0 ? varint() : take(type === 2 ? Number(varint()) : type === 1 ? 8 : 4)];
  }
}

function bytesOf(value: WireValue = ""): Bytes {
  if (typeof value !== "string") throw new Error("a field has the wrong type");
  return value;
}

const partsOf = (value?: WireValue) => new Map(wireFields(bytesOf(value)));
const textOf = (value?: WireValue) => plainText(bytesOf(value)) ?? escapeBytes(bytesOf(value));
const numberOf = (value: WireValue = 0n) =>
  typeof value === "string" ? textOf(value) : Number.isSafeInteger(Number(value)) ? Number(value) : `${value}`;

function timeOf(parts: Map<number, WireValue>): string {
  const time = new Date(Number(parts.get(1) ?? NaN) * 1000 + Number(parts.get(2) ?? 0) / 1e6);
  return Number.isNaN(time.getTime()) ? "" : time.toISOString().replace(".000Z", "Z");
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

class Decoder {
  private fieldsLeft = FIELDS_MAX;

  /** `layout` is a message of kubernetes_fields.json. The result has no prototype, because a map may have any key. */
  message(bytes: Bytes, layout: string, depth: number): Fields {
    if (depth > DEPTH_MAX) throw new Error("it is nested too deeply");
    const fields: Fields = Object.create(null);
    const known = new Map(layout.split(",").map((field) => [parseInt(field), field.split(" ")]));
    for (const [number, wire] of wireFields(bytes)) {
      if (--this.fieldsLeft < 0) throw new Error("it has too many fields");
      const [, name, type] = known.get(number) ?? ["", `#${number}`, "*unknown"];
      const bare = type.replace(/^[*%?]/, "");
      if (type[0] === "%") {
        const entry = partsOf(wire);
        ((fields[name] ??= Object.create(null)) as Fields)[textOf(entry.get(1))] = this.value(entry.get(2), bare, depth);
        continue;
      }
      const value = this.value(wire, bare, depth);
      if (type[0] === "*") ((fields[name] ??= []) as unknown[]).push(value);
      else if (name === "-") Object.assign(fields, value);
      else if (type[0] !== "?" || value) fields[name] = value;
    }
    for (const [name, all] of Object.entries(fields))
      if (name[0] === "#" && (all as unknown[]).length === 1) fields[name] = (all as unknown[])[0];
    return fields;
  }

  private value(wire: WireValue | undefined, type: string, depth: number): unknown {
    switch (type) {
      case "string":
      case "bytes":
        return textOf(wire);
      case "bool":
        return !!wire;
      case "int":
        return numberOf(wire);
      case "time":
        return timeOf(partsOf(wire));
      case "quantity":
        return textOf(partsOf(wire).get(1));
      case "json":
        return jsonOf(textOf(partsOf(wire).get(1)));
      case "intOrString":
        return partsOf(wire).get(1) ? textOf(partsOf(wire).get(3)) : numberOf(partsOf(wire).get(2));
      case "unknown":
        return typeof wire === "string" ? this.guess(wire, depth) : numberOf(wire);
      default:
        return this.message(bytesOf(wire), messages.get(type) ?? "", depth + 1);
    }
  }

  /** Text and messages look the same on the wire. A message often begins with the byte of a newline. */
  private guess(bytes: Bytes, depth: number): unknown {
    const text = bytes.startsWith("\n") ? undefined : plainText(bytes);
    try {
      return text ?? this.message(bytes, "", depth + 1);
    } catch {
      return textOf(bytes);
    }
  }
}

/** Decodes what follows "k8s\0", which is a runtime.Unknown. With a `problem`, the object has only what could be read. */
export function decodeEnvelope(bytes: Bytes): { object: Fields; problem?: string } {
  const object: Fields = Object.create(null);
  try {
    for (const [number, wire] of wireFields(bytes)) {
      if (number === 1) Object.assign(object, { apiVersion: textOf(partsOf(wire).get(1)), kind: textOf(partsOf(wire).get(2)) });
      if (number !== 2) continue;
      const layout = messages.get(`${packages.get(object.apiVersion as string)}.${object.kind}`) ?? "1 metadata meta.v1.ObjectMeta";
      Object.assign(object, new Decoder().message(bytesOf(wire), layout, 0));
    }
    return { object, problem: object.kind ? undefined : "it names no kind" };
  } catch (error) {
    return { object, problem: (error as Error).message };
  }
}
