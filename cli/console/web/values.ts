// What a stored value is, and the text that stands for it. Every view shows values through this file, which masks Kubernetes' Secrets.
import { type Bytes, escapeBytes, fromBase64, fromText, plainText, preview, toArray } from "./bytes";
import { indentJson } from "./format";
import { decodeEnvelope, type Fields } from "./kubernetes_proto";

const CHARS_SHOWN = 100_000;
const MASK = "••••••••";
const PROTOBUF_MAGIC = "k8s\0";

export interface Inspected {
  bytes: Bytes;
  isSecret: boolean;
  /** Of a Kubernetes object. */
  object?: Fields;
  isProtobuf?: boolean;
  /** Why the protobuf could not be decoded. */
  problem?: string;
  /** The provider and the key with which the API server has encrypted the value. */
  encryption?: string;
}

const fieldsOf = (value: unknown): Fields => (value && typeof value === "object" ? (value as Fields) : {});
const shown = (value: unknown) => (typeof value === "string" ? escapeBytes(fromText(value.slice(0, 300))) : "");

function parseObject(bytes: Bytes): Fields | undefined {
  try {
    return /^\s*\{/.test(bytes) ? JSON.parse(new TextDecoder().decode(toArray(bytes))) : undefined;
  } catch {
    return undefined;
  }
}

/** A value that may be a Secret counts as one: by its key, by its kind, or by its text if it is malformed. */
export function inspect(key: Bytes, bytes: Bytes): Inspected {
  if (bytes.startsWith("k8s:enc:")) {
    const [provider, version = "", name = ""] = bytes.slice(0, 200).split(":").slice(2);
    return { bytes, isSecret: false, encryption: escapeBytes(`${provider} ${version}, key ${name}`) };
  }
  const hasSecretKey = bytes !== "" && /^(\/[^/]*)*?\/secrets\//.test(key.slice(0, 1000));
  if (bytes.startsWith(PROTOBUF_MAGIC)) {
    const { object, problem } = decodeEnvelope(bytes.slice(PROTOBUF_MAGIC.length));
    const isSecret = hasSecretKey || /^Secret(List)?$/.test(`${object.kind}`) || (!!problem && bytes.slice(0, 200).includes("Secret"));
    return { bytes, isSecret, object: object.kind ? object : undefined, isProtobuf: true, problem };
  }
  const json = parseObject(bytes);
  const object = typeof json?.kind === "string" && typeof json.apiVersion === "string" ? json : undefined;
  // Other objects mention the kind in their references to a Secret.
  const mayHoldSecret = !object || /^(Secret|SecretList|List)$/.test(object.kind as string);
  const namesSecret = object?.kind === "Secret" || /"kind"\s*:\s*"Secret(List)?"/.test(bytes);
  return { bytes, isSecret: hasSecretKey || (mayHoldSecret && namesSecret), object };
}

export function identityOf({ object = {} }: Inspected) {
  const { namespace, name, labels } = fieldsOf(object.metadata);
  return {
    kind: shown(object.kind),
    apiVersion: shown(object.apiVersion),
    namespace: shown(namespace),
    name: shown(name),
    labels: Object.entries(fieldsOf(labels))
      .slice(0, 50)
      .map(([label, value]) => `${shown(label)}=${shown(value)}`),
  };
}

const PUBLIC_FIELDS = ["apiVersion", "kind", "type", "immutable", "name", "namespace", "uid", "creationTimestamp", "labels"];

/** Masks all but the known fields. Tools copy a whole Secret into annotations, such as last-applied-configuration. */
function masked(fields: Fields): Fields {
  const maskAll = (map: unknown) =>
    typeof map === "object" ? Object.fromEntries(Object.keys(fieldsOf(map)).map((name) => [name, MASK])) : MASK;
  const mask = (name: string, value: unknown) =>
    PUBLIC_FIELDS.includes(name) ? value : ["data", "stringData", "annotations"].includes(name) ? maskAll(value) : MASK;
  const maskEach = (of: Fields) => Object.fromEntries(Object.entries(of).map(([name, value]) => [name, mask(name, value)]));
  return { ...maskEach(fields), metadata: maskEach(fieldsOf(fields.metadata)) };
}

/** As kubectl does, it leaves out managedFields, which is often most of an object. */
function objectText(object: Fields, isMasked: boolean): string {
  const brief = { ...object, metadata: { ...fieldsOf(object.metadata) } };
  delete brief.metadata.managedFields;
  try {
    return JSON.stringify(isMasked ? masked(brief) : brief, undefined, 2);
  } catch {
    return "This value is nested too deeply to show.";
  }
}

export interface ValueView {
  isRevealed?: boolean;
  isRaw?: boolean;
}

export function displayed({ bytes, isSecret, object, isProtobuf, problem }: Inspected, { isRevealed, isRaw }: ValueView): string {
  const cut = (text: string) => (text.length > CHARS_SHOWN ? text.slice(0, CHARS_SHOWN) + "\n… Download the value to see the rest." : text);
  const isDecoded = object && !problem && !isRaw;
  if (isSecret && !isRevealed) return isDecoded ? cut(objectText(object, true)) : MASK;
  if (isDecoded && isProtobuf) return cut(objectText(object, false));
  const text = plainText(bytes) ?? escapeBytes(bytes.slice(0, CHARS_SHOWN + 1));
  return text.length > CHARS_SHOWN ? cut(text) : indentJson(text);
}

const summaries = new WeakMap<object, string>();

/** One line for a list. It never shows what a Secret holds. */
export function summaryOf(kv: { key: string; value?: string }): string {
  if (!summaries.has(kv)) {
    const value = inspect(fromBase64(kv.key), fromBase64(kv.value));
    const { kind, namespace, name } = identityOf(value);
    const title = value.encryption ? "Encrypted by the API server" : `${kind} ${namespace}${namespace && "/"}${name}`.trim();
    summaries.set(kv, value.isSecret ? `${title} ${MASK}`.trim() : title || preview(value.bytes));
  }
  return summaries.get(kv)!;
}
