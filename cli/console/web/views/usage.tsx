// Which prefixes take the space. The server scans in parts, and this page adds them up.
import { useEffect, useState } from "preact/hooks";
import { hasStatus } from "../api";
import { type Bytes, fromBase64, showBase64, unescapeBytes } from "../bytes";
import { count, plural, size } from "../format";
import { keyLink, prefixLink, useApp, useLoad } from "../hooks";
import { readTree, type TreePage } from "../kv";
import { Await, Bar, Breadcrumbs, Card, Empty, Icon, Table } from "../widgets";
import { OwnPermissions } from "./users";

interface Sizes {
  keys: number;
  bytes: number;
}
type Scan = TreePage<Sizes> & Sizes;

const largest = (entries: Scan["entries"]) => [...entries].sort((a, b) => b.bytes - a.bytes).slice(0, 50);
const add = <T extends Sizes>(a: Sizes, b: T): T => ({ ...b, keys: a.keys + b.keys, bytes: a.bytes + b.bytes });

/** The last entry stays last, because the next part may continue it. */
function merge(before: Scan, part: Scan): Scan {
  const entries = [...before.entries];
  for (const entry of part.entries) entries.push(entries.at(-1)?.key === entry.key ? add(entries.pop()!, entry) : entry);
  return { ...add(before, part), entries: [...largest(entries.slice(0, -1)), ...entries.slice(-1)] };
}

function Ranking({ scan }: { scan: Scan }) {
  if (scan.keys === 0) return <Empty title="No keys have this prefix" />;
  return (
    <Table columns={["Prefix or key", "Share", "Keys", "Size"]} numeric={["Keys", "Size"]}>
      {largest(scan.entries).map(({ key, folder, keys, bytes }) => (
        <tr key={key}>
          <td>
            <a class="row mono" data-row href={folder ? prefixLink(fromBase64(key), "usage") : keyLink(fromBase64(key))}>
              <Icon name={folder ? "folder" : "keys"} />
              {showBase64(key)}
            </a>
          </td>
          <td class="wide">
            <div class="row">
              <Bar share={bytes / scan.bytes} />
              <small class="figure">{((100 * bytes) / scan.bytes).toFixed(1)}%</small>
            </div>
          </td>
          <td class="number">{count(keys)}</td>
          <td class="number">{size(bytes)}</td>
        </tr>
      ))}
    </Table>
  );
}

function PrefixUsage({ prefix }: { prefix: Bytes }) {
  const { api, serializable } = useApp();
  const [isPaused, setPaused] = useState(false);
  const scan = useLoad<Scan>(async (before) => {
    if (before && !before.next) return before;
    const part = await readTree<Scan>(api, "usage", prefix, before?.next, serializable);
    return before ? merge(before, part) : part;
  }, []);
  const { data } = scan;
  useEffect(() => {
    if (data?.next && !isPaused) scan.reload();
  }, [data, isPaused]);
  const actions = data && (
    <>
      <span class="muted" role="status">
        {plural(data.keys, "key")}, {size(data.bytes)} {data.next ? "so far" : "in total"}
      </span>
      {data.next && <button onClick={() => setPaused(!isPaused)}>{isPaused ? "Resume" : "Pause"}</button>}
    </>
  );
  return (
    <>
      <Card title={<Breadcrumbs prefix={prefix} page="usage" />} actions={actions}>
        <Await value={scan}>{(all) => <Ranking scan={all} />}</Await>
        <footer class="muted">
          The 50 largest, by the bytes of their current keys and values. History takes further space until it is compacted.
        </footer>
      </Card>
      {hasStatus(scan.error, 403) && <OwnPermissions page="usage" />}
    </>
  );
}

export function Usage() {
  const prefix = unescapeBytes(useApp().params.get("prefix") ?? "");
  return <PrefixUsage key={prefix} prefix={prefix} />;
}
