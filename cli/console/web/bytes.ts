// Keys and values are bytes. The page shows them as text that converts back without loss.

/** One character per byte, as `atob` returns it. */
export type Bytes = string;

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const encoder = new TextEncoder();

export const fromBase64 = (text = ""): Bytes => atob(text);
export const toArray = (bytes: Bytes) => new Uint8Array(bytes.length).map((_, i) => bytes.charCodeAt(i));
export const fromText = (text: string): Bytes => Array.from(encoder.encode(text), (byte) => String.fromCharCode(byte)).join("");

function decode(bytes: Bytes): string | undefined {
  try {
    return decoder.decode(toArray(bytes));
  } catch {
    return undefined;
  }
}

/** The value as text, unless a textarea would change it, as it does carriage returns. */
export function plainText(bytes: Bytes): string | undefined {
  const text = decode(bytes);
  return text === undefined || /(?![\n\t])\p{Cc}/u.test(text) ? undefined : text;
}

const hexEscapes = (bytes: Bytes) => Array.from(bytes, (byte) => "\\x" + byte.charCodeAt(0).toString(16).padStart(2, "0")).join("");

/** Doubles backslashes, and writes \xNN for invalid UTF-8 and for invisible characters, which could disguise a key. */
export function escapeBytes(bytes: Bytes): string {
  return bytes.replace(/\\|[\xc2-\xf4][\x80-\xbf]{1,3}|[^ -~]/g, (match) => {
    if (match === "\\") return "\\\\";
    const text = match.length > 1 ? decode(match) : undefined;
    return text === undefined || /[\p{C}\p{Z}]/u.test(text) ? hexEscapes(match) : text;
  });
}

/** The inverse of escapeBytes. Any other backslash stands for itself. */
export function unescapeBytes(text: string): Bytes {
  return fromText(text).replace(/\\\\|\\x([0-9a-fA-F]{2})/g, (_, hex?: string) => (hex ? String.fromCharCode(parseInt(hex, 16)) : "\\"));
}

export const showBase64 = (text?: string) => escapeBytes(fromBase64(text));
export const preview = (bytes: Bytes) => escapeBytes(bytes.slice(0, 160).replace(/\n */g, " "));

export function prefixEnd(prefix: Bytes): Bytes {
  const stem = prefix.replace(/\xff+$/, "");
  return stem ? stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1) : "\0";
}

export const prefixRange = (prefix: Bytes) => ({ key: btoa(prefix || "\0"), range_end: btoa(prefixEnd(prefix)) });

/** A leading slash is no folder of its own, as in key_tree.cc. */
export function folderOf(key: Bytes): Bytes {
  const slash = key.lastIndexOf("/");
  return slash > 0 ? key.slice(0, slash + 1) : "";
}
