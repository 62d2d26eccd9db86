// Who causes the load: the heaviest clients, methods and key prefixes, and the slow requests.
import type { ComponentChildren as Children } from "preact";
import { useState } from "preact/hooks";
import { ifUnsupported } from "../api";
import { escapeBytes, unescapeBytes } from "../bytes";
import { Chart } from "../chart";
import { count, duration, millis, rate, size, sum } from "../format";
import { prefixLink, useApp, useLoad } from "../hooks";
import { loadHistory } from "../metrics";
import { Await, Badge, Bar, Card, Empty, Notice, Table } from "../widgets";

// The JSON of cli/console/load_survey.cc.
interface Weights {
  requests: number;
  bytes: number;
  time_ms: number;
}
interface Row extends Weights {
  name: string;
  kind?: "user" | "address" | "partitions";
  failures: number;
  slowest_ms: number;
  requests_per_second: number;
  bytes_per_second: number;
}
interface Ranked {
  rows: Row[];
  error: Weights;
}
type Slow = Record<"member" | "method" | "address" | "user" | "key" | "code" | "stage", string> &
  Record<"age_ms" | "time_ms" | "bytes", number>;
interface Survey extends Record<"clients" | "methods" | "prefixes" | "keyspaces", Ranked> {
  members: { name: string; problem?: string }[];
  only_user?: string;
  window_ms: number;
  total: Row;
  slow: Slow[];
}

const ROWS_SHOWN = 6;
const ORDERS: Record<string, (keyof Weights)[]> = {
  "Largest share": ["requests", "bytes", "time_ms"],
  Requests: ["requests"],
  Bytes: ["bytes"],
  Time: ["time_ms"],
};

const readable = (name: string) => escapeBytes(unescapeBytes(name));
const byteRate = (bytes: number) => `${size(bytes)}/s`;

function Share({ share, children }: { share: number; children: Children }) {
  return (
    <td class="share">
      {children}
      <Bar share={share} />
    </td>
  );
}

function Name({ row: { name, kind }, isPrefix }: { row: Row; isPrefix: boolean }) {
  const text = readable(name) || "All keys";
  return (
    <div class="row">
      {isPrefix && !kind ? (
        <a class="mono" href={prefixLink(unescapeBytes(name))}>
          {text}
        </a>
      ) : (
        <span class="mono">{text}</span>
      )}
      {kind && kind !== "address" && <Badge>{kind}</Badge>}
    </div>
  );
}

function Ranking({ title, table: { rows, error }, total, order }: { title: string; table: Ranked; total: Weights; order: string }) {
  const [showsAll, setShowsAll] = useState(false);
  if (rows.length === 0) return null;
  const share = (row: Weights, weight: keyof Weights) => row[weight] / (total[weight] || 1);
  const rank = (row: Row) => Math.max(...ORDERS[order].map((weight) => share(row, weight)));
  const sorted = [...rows].sort((a, b) => rank(b) - rank(a)).slice(0, showsAll ? 50 : ROWS_SHOWN);
  const numeric = ["Mean", "Max", "Failed"];
  return (
    <section class="card ranking" aria-label={title}>
      <Table columns={[title, "Requests", "Bytes", "Time", ...numeric]} numeric={numeric}>
        {sorted.map((row) => (
          <tr key={`${row.kind} ${row.name}`}>
            <td>
              <Name row={row} isPrefix={title === "Key prefix"} />
            </td>
            <Share share={share(row, "requests")}>{rate(row.requests_per_second)}</Share>
            <Share share={share(row, "bytes")}>{byteRate(row.bytes_per_second)}</Share>
            <Share share={share(row, "time_ms")}>{Math.round(100 * share(row, "time_ms"))}%</Share>
            <td class="number">{row.requests > 0 ? millis(row.time_ms / row.requests) : "–"}</td>
            <td class="number">{millis(row.slowest_ms)}</td>
            <td class="number">{row.failures > 0 ? <Badge tone="warn">{count(row.failures)}</Badge> : 0}</td>
          </tr>
        ))}
      </Table>
      {(rows.length > ROWS_SHOWN || error.requests + error.bytes > 0) && (
        <footer class="row">
          <span class="muted grow">
            {error.requests + error.bytes > 0 &&
              `Too many to count exactly: a row may lack ${count(error.requests)} requests, ${size(error.bytes)} and ${millis(error.time_ms)}.`}
          </span>
          {rows.length > ROWS_SHOWN && <button onClick={() => setShowsAll(!showsAll)}>{showsAll ? "Show fewer" : "Show more"}</button>}
        </footer>
      )}
    </section>
  );
}

function SlowRequests({ slow }: { slow: Slow[] }) {
  return (
    <Card title="Slow requests">
      {slow.length === 0 ? (
        <div class="empty">No request of the last hour took longer than --warning-unary-request-duration.</div>
      ) : (
        <Table columns={["Request", "Client", "Member", "Result", "Mostly in", "Bytes", "Took", "Ago"]} numeric={["Bytes", "Took", "Ago"]}>
          {slow.slice(0, 20).map((one) => (
            <tr>
              <td class="mono">
                {readable(one.method.replace(/^[^ ]*\./, ""))}
                <div class="muted">{readable(one.key)}</div>
              </td>
              <td class="mono nowrap">
                {readable(one.user)}
                <div class="muted">{one.address}</div>
              </td>
              <td>{readable(one.member)}</td>
              <td>{one.code}</td>
              <td>{one.stage}</td>
              <td class="number">{size(one.bytes)}</td>
              <td class="number">{millis(one.time_ms)}</td>
              <td class="number">{duration(one.age_ms / 1000)}</td>
            </tr>
          ))}
        </Table>
      )}
    </Card>
  );
}

function Rankings({ survey }: { survey: Survey }) {
  const [order, setOrder] = useState(Object.keys(ORDERS)[0]);
  const { members, only_user, total, keyspaces } = survey;
  const missing = members.filter((member) => member.problem);
  const ofKeyspaces = (weight: keyof Weights) => sum(keyspaces.rows.map((row) => row[weight]));
  const allKeyspaces = { requests: ofKeyspaces("requests"), bytes: ofKeyspaces("bytes"), time_ms: ofKeyspaces("time_ms") };
  return (
    <>
      {missing.map(({ name, problem }) => (
        <Notice tone="warn" title={`${readable(name)} is not counted`}>
          {problem}
        </Notice>
      ))}
      <div class="row wrap">
        <span class="muted grow" role="status">
          The last {duration(survey.window_ms / 1000)} on {members.length - missing.length} of {members.length} members.
          {only_user && ` Only the requests of ${readable(only_user)} are listed; root sees all.`}
        </span>
        <label class="row muted">
          Rank by
          <select value={order} onChange={(event) => setOrder(event.currentTarget.value)}>
            {Object.keys(ORDERS).map((name) => (
              <option>{name}</option>
            ))}
          </select>
        </label>
      </div>
      {total.requests + total.bytes === 0 && <Empty title="No requests" />}
      <Ranking title="Client" table={survey.clients} total={total} order={order} />
      <Ranking title="Key prefix" table={survey.prefixes} total={total} order={order} />
      <Ranking title="Method" table={survey.methods} total={total} order={order} />
      <Ranking title="Keyspace" table={keyspaces} total={allKeyspaces} order={order} />
      <SlowRequests slow={survey.slow} />
    </>
  );
}

export function Top() {
  const { api, cluster } = useApp();
  // The overview's call finds the members.
  const members = cluster?.members.length;
  const survey = useLoad(async () => (cluster ? api.call<Survey>("top?window=30") : undefined), [members], 2000);
  const { data: history } = useLoad(async () => cluster && loadHistory(api).catch(ifUnsupported), [members], 2000);
  const points = history?.points ?? [];
  return (
    <>
      <div class="tiles">
        <Chart label="Requests" points={points} field="requests" format={rate} />
        <Chart label="Bytes" points={points} field="bytes" format={byteRate} />
        <Chart label="Median latency" points={points} field="p50Ms" format={millis} />
        <Chart label="p99 latency" points={points} field="p99Ms" format={millis} />
      </div>
      <Await value={survey}>{(data) => data && <Rankings survey={data} />}</Await>
    </>
  );
}
