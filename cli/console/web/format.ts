// Numbers, times and JSON for display.

const grouped = new Intl.NumberFormat("en");

export const count = (value: number | string = 0) => grouped.format(typeof value === "string" ? BigInt(value) : Math.round(value));
export const plural = (value: number, noun: string) => `${count(value)} ${noun}${value === 1 ? "" : "s"}`;
export const hex = (id = "0") => BigInt(id).toString(16);
export const leaseId = (id = "0") => (id.startsWith("-") ? hex(id) : hex(id).padStart(16, "0"));
export const rate = (value: number) => `${value < 10 ? value.toFixed(1) : count(value)} /s`;
export const millis = (ms: number) => (ms >= 1000 ? `${(ms / 1000).toFixed(1)} s` : `${ms.toFixed(ms < 1 ? 2 : ms < 100 ? 1 : 0)} ms`);
export const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);

export function size(bytes: number | string = 0): string {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(1, Number(bytes))) / 3));
  const value = Number(bytes) / 1000 ** power;
  return `${value.toFixed(power > 0 && value < 100 ? 1 : 0)} ${["B", "kB", "MB", "GB", "TB"][power]}`;
}

export function duration(seconds: number): string {
  const parts = [seconds / 86400, (seconds / 3600) % 24, (seconds / 60) % 60, seconds % 60].map(Math.floor);
  const first = parts.findIndex((part) => part > 0);
  const texts = parts.map((part, i) => (part > 0 ? part + "dhms"[i] : ""));
  return first < 0
    ? "0s"
    : texts
        .slice(first, first + 2)
        .join(" ")
        .trim();
}

export function ago(ms: number): string {
  const seconds = (Date.now() - ms) / 1000;
  return seconds < -60 ? `in ${duration(-seconds)}` : `${duration(seconds)} ago`;
}

/** Indents JSON and leaves other text alone. It works on tokens, because JSON.parse rounds large integers and reorders fields. */
export function indentJson(text: string): string {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  const newline = () => "\n" + "  ".repeat(Math.min(depth, 20));
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    const step = token === "{" || token === "[" ? 1 : token === "}" || token === "]" ? -1 : 0;
    depth += step;
    if (step < 0) return newline() + token;
    if (step > 0 || token === ",") return token + newline();
    return token === ":" ? ": " : token.trim();
  });
}
