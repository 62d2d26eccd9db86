// Leases, their remaining time and their keys.
import { useState } from "preact/hooks";
import { type Api, ifUnsupported } from "../api";
import { fromBase64, showBase64 } from "../bytes";
import { count, duration, leaseId, plural } from "../format";
import { keyLink, useApp, useDebounced, useLoad } from "../hooks";
import { Action, Await, Bar, Card, Empty, Pager, Search, Table } from "../widgets";

interface Lease {
  ID: string;
  TTL?: string;
  grantedTTL?: string;
  keys?: string[];
  hidesKeys?: boolean;
}

const PAGE_SIZE = 25;
const KEYS_SHOWN = 3;

async function readLease(api: Api, ID: string): Promise<Lease> {
  const read = (keys: boolean) => api.etcd<Lease>("Lease/LeaseTimeToLive", { ID, keys });
  return (await read(true).catch(ifUnsupported)) ?? { ...(await read(false)), hidesKeys: true };
}

function LeaseRow({ lease: { ID, TTL = "0", grantedTTL, keys = [], hidesKeys }, onRevoked }: { lease: Lease; onRevoked(): void }) {
  const { api } = useApp();
  return (
    <tr>
      <td class="mono">{leaseId(ID)}</td>
      <td class="wide">
        <small>
          {duration(Number(TTL))} of {duration(Number(grantedTTL))}
        </small>
        <Bar share={Number(TTL) / Number(grantedTTL)} />
      </td>
      <td>
        {keys.slice(0, KEYS_SHOWN).map((key) => (
          <div>
            <a class="mono" data-row href={keyLink(fromBase64(key))}>
              {showBase64(key)}
            </a>
          </div>
        ))}
        {keys.length > KEYS_SHOWN && <small>and {count(keys.length - KEYS_SHOWN)} more</small>}
        {keys.length === 0 && <small>{hidesKeys ? "No permission" : "None"}</small>}
      </td>
      <td class="number">
        {!hidesKeys && (
          <Action
            verb="Revoke"
            title={`Revoke lease ${leaseId(ID)}`}
            danger
            submit={() => api.etcd("Lease/LeaseRevoke", { ID }).then(onRevoked)}
          >
            <p>This deletes all keys of the lease. It has {plural(keys.length, "key")} now.</p>
          </Action>
        )}
      </td>
    </tr>
  );
}

function LeaseTable({ filter }: { filter: string }) {
  const { api } = useApp();
  const [page, setPage] = useState(0);
  const found = useLoad(
    async () => {
      const { leases = [] } = await api.etcd<{ leases?: Lease[] }>("Lease/LeaseLeases");
      const ids = leases
        .map(({ ID }) => ID)
        .filter((id) => leaseId(id).includes(filter))
        .sort();
      const shown = await Promise.all(ids.slice(page * PAGE_SIZE, (page + 1) * PAGE_SIZE).map((id) => readLease(api, id)));
      return { total: ids.length, shown: shown.filter(({ TTL }) => TTL !== "-1") };
    },
    [page],
    5000,
  );
  return (
    <Card title={found.data ? plural(found.data.total, "lease") : "Leases"}>
      <Await value={found}>
        {({ shown }) =>
          shown.length === 0 ? (
            <Empty title="No leases">
              A lease deletes its keys unless a client renews it.<code>lockstep lease grant 60</code>
            </Empty>
          ) : (
            <Table columns={["ID", "Time to live", "Keys", ""]}>
              {shown.map((lease) => (
                <LeaseRow key={lease.ID} lease={lease} onRevoked={found.reload} />
              ))}
            </Table>
          )
        }
      </Await>
      <Pager page={page} hasMore={(found.data?.total ?? 0) > (page + 1) * PAGE_SIZE} onPage={setPage} />
    </Card>
  );
}

export function Leases() {
  const [typed, setTyped] = useState(useApp().params.get("id") ?? "");
  const filter = useDebounced(typed.trim().toLowerCase());
  return (
    <>
      <Search label="Filter by lease ID" value={typed} onInput={setTyped} />
      <LeaseTable key={filter} filter={filter} />
    </>
  );
}
