// Which node has which role in each Raft group.
import { showBase64 } from "../bytes";
import { type Catalog, type Group, loadCatalog } from "../cluster";
import { count, hex, size } from "../format";
import { link, useApp, useLoad } from "../hooks";
import { Await, Badge, Card, Empty, Table } from "../widgets";

function Replica({ group, node }: { group: Group; node: Catalog["nodes"][number] }) {
  const member = useApp().cluster?.members.find(({ ID }) => ID === node.id);
  const votes = group.voters?.includes(node.id);
  const belongs = group.nodes?.includes(node.id) ?? true;
  if (!votes && !belongs) return <span class="muted">–</span>;
  if (member && !member.status) return <Badge tone="bad">Unreachable</Badge>;
  if (group.leader === node.id) return <Badge tone="accent">Leader</Badge>;
  if (votes) return <Badge>{belongs ? "Follower" : "Leaving"}</Badge>;
  return <Badge>{node.is_learner && !group.nodes ? "Learner" : "Joining"}</Badge>;
}

function GroupName({ group: { keyspace, port_offset, begin, end } }: { group: Group }) {
  const bound = (key: string | undefined, open: string) =>
    key ? <span class="mono">{showBase64(key)}</span> : <em class="muted">{open}</em>;
  if (!keyspace)
    return (
      <>
        {bound(begin, "start")} → {bound(end, "end")}
      </>
    );
  return port_offset || keyspace === "main" ? (
    <a data-row href={link("keys", { keyspace: port_offset ? keyspace : "" })}>
      {keyspace}
    </a>
  ) : (
    <>{keyspace}</>
  );
}

function Placement({ catalog, ofKeyspaces }: { catalog: Catalog; ofKeyspaces: boolean }) {
  const groups = catalog.groups.filter((group) => !!group.keyspace === ofKeyspaces);
  const nodes = catalog.nodes
    .map((node) => ({ ...node, label: showBase64(node.name) || hex(node.id) }))
    .sort((a, b) => a.label.localeCompare(b.label));
  const numeric = ["Group", ofKeyspaces ? "Port offset" : "Locks", "Size"];
  if (groups.length === 0) {
    return (
      <Empty title="No partitions">
        Partitions spread a transactional keyspace over Raft groups. The first use creates one.<code>lockstep ranges put alice 100</code>
      </Empty>
    );
  }
  return (
    <Table columns={[ofKeyspaces ? "Keyspace" : "Key range", ...nodes.map((node) => node.label), ...numeric]} numeric={numeric}>
      {groups.map((group) => (
        <tr key={group.id}>
          <td class="wide">
            <GroupName group={group} /> {group.problem && <Badge tone="warn">{showBase64(group.problem)}</Badge>}
          </td>
          {nodes.map((node) => (
            <td>
              <Replica group={group} node={node} />
            </td>
          ))}
          <td class="number">{group.id}</td>
          <td class="number">{ofKeyspaces ? (group.port_offset ?? "–") : count(group.locks)}</td>
          <td class="number">{size(group.bytes)}</td>
        </tr>
      ))}
    </Table>
  );
}

export function Partitions() {
  return (
    <Await value={useLoad(loadCatalog, [], 3000)}>
      {(catalog) =>
        [false, true].map((ofKeyspaces) => (
          <Card title={ofKeyspaces ? "Keyspaces" : "Partitions"}>
            <Placement catalog={catalog} ofKeyspaces={ofKeyspaces} />
          </Card>
        ))
      }
    </Await>
  );
}
