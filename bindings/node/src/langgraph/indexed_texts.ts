// The texts at a path of an IndexConfig. The getTextAtPath that LangGraph exports knows neither "$" nor "a[*].b".

function step(value: unknown, token: string): unknown[] {
  if (!value || typeof value !== "object") return [];
  if (token === "*" || token === "[*]") return Object.values(value);
  if (token.startsWith("[")) return Array.isArray(value) ? [value.at(Number(token.slice(1, -1)))] : [];
  if (token.startsWith("{")) return token.slice(1, -1).split(",").flatMap((path) => valuesAt(value, path.trim()));
  return Object.hasOwn(value, token) ? [Reflect.get(value, token)] : [];
}

function valuesAt(root: unknown, path: string): unknown[] {
  const tokens: string[] = path === "$" ? [] : (path.match(/\[[^\]]*\]|\{[^}]*\}|[^.[{]+/g) ?? []);
  return tokens.reduce((values, token) => values.flatMap((value) => step(value, token)), [root]);
}

export function textsAt(root: unknown, path: string): string[] {
  const values = valuesAt(root, path).filter((value) => (value ?? "") !== "");
  return values.map((value) => (typeof value === "string" ? value : JSON.stringify(value, null, 2)));
}
