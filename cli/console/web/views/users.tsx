// Users, roles and permissions.
import { type Api, hasStatus } from "../api";
import { escapeBytes, fromBase64, prefixEnd, prefixRange, showBase64, unescapeBytes } from "../bytes";
import { keyLink, prefixLink, useApp, useLoad } from "../hooks";
import { Action, Await, Badge, Card, Empty, Notice, Table } from "../widgets";

const ACCESS = { READ: "read", WRITE: "write", READWRITE: "read and write" };

interface Permission {
  permType?: keyof typeof ACCESS;
  key?: string;
  range_end?: string;
}
interface User {
  name: string;
  roles: string[];
}
interface Role {
  name: string;
  permissions: Permission[];
}
type Change = (method: string, request: object) => Promise<void>;

async function readUser(api: Api, name: string): Promise<User> {
  return { name, roles: (await api.etcd<{ roles?: string[] }>("Auth/UserGet", { name })).roles ?? [] };
}

async function readRole(api: Api, name: string): Promise<Role> {
  return {
    name,
    permissions: name === "root" ? [] : ((await api.etcd<{ perm?: Permission[] }>("Auth/RoleGet", { role: name })).perm ?? []),
  };
}

/** A few at a time, so that thousands of users do not starve the page's other calls. */
async function readEach<T>(names: string[], read: (name: string) => Promise<T>): Promise<T[]> {
  const all: T[] = [];
  while (all.length < names.length) all.push(...(await Promise.all(names.slice(all.length, all.length + 8).map(read))));
  return all;
}

async function readAll(api: Api) {
  const { users = [] } = await api.etcd<{ users?: string[] }>("Auth/UserList");
  const { roles = [] } = await api.etcd<{ roles?: string[] }>("Auth/RoleList");
  const { enabled } = await api.etcd<{ enabled?: boolean }>("Auth/AuthStatus");
  return {
    enabled,
    users: await readEach(users, (name) => readUser(api, name)),
    roles: await readEach(roles, (name) => readRole(api, name)),
  };
}

function Grant({ permission, page }: { permission: Permission; page?: string }) {
  const [key, end] = [fromBase64(permission.key), fromBase64(permission.range_end)];
  const prefix = key === "\0" ? "" : key;
  const scope = end === prefixEnd(prefix) ? "prefix" : end ? `up to ${end === "\0" ? "the end" : escapeBytes(end)}` : "key";
  return (
    <>
      <Badge>{ACCESS[permission.permType ?? "READ"]}</Badge>
      <a class="mono" href={end ? prefixLink(prefix, page) : keyLink(key)}>
        {escapeBytes(prefix) || '""'}
      </a>
      <small>{scope}</small>
    </>
  );
}

/** Shows a restricted user where to go. */
export function OwnPermissions({ page }: { page?: string }) {
  const {
    api,
    session: { user },
  } = useApp();
  const { data = [] } = useLoad(async () => (user ? readEach((await readUser(api, user)).roles, (name) => readRole(api, name)) : []), []);
  const rows = data
    .flatMap((role) => role.permissions)
    .map((permission) => (
      <div class="row">
        <Grant permission={permission} page={page} />
      </div>
    ));
  return rows.length > 0 ? (
    <Card title="Your permissions">
      <div class="body stack">{rows}</div>
    </Card>
  ) : null;
}

function UserRow({ user: { name, roles }, known, change }: { user: User; known: Role[]; change: Change }) {
  const grantable = [...new Set([...known.map((role) => role.name), "root"])].filter((role) => !roles.includes(role));
  return (
    <tr>
      <td class="wide">
        <strong>{name}</strong>
      </td>
      <td>
        {roles.map((role) => (
          <span key={role} class="badge accent removable">
            {role}
            <Action
              verb="Revoke"
              label="×"
              title={`Revoke ${role} from ${name}`}
              danger
              submit={() => change("UserRevokeRole", { name, role })}
            />
          </span>
        ))}
      </td>
      <td class="number">
        <Action verb="Grant" title={`Grant a role to ${name}`} submit={({ role }) => change("UserGrantRole", { user: name, role })}>
          <label>
            Role
            <select name="role" required>
              {grantable.map((role) => (
                <option value={role}>{role}</option>
              ))}
            </select>
          </label>
        </Action>{" "}
        <Action verb="Delete" title={`Delete user ${name}`} danger submit={() => change("UserDelete", { name })} />
      </td>
    </tr>
  );
}

function RoleRow({ role: { name, permissions }, change }: { role: Role; change: Change }) {
  const grant = ({ prefix, permType }: Record<string, string>) =>
    change("RoleGrantPermission", { name, perm: { permType, ...prefixRange(unescapeBytes(prefix)) } });
  const revoke = ({ key, range_end }: Permission) => change("RoleRevokePermission", { role: name, key, range_end });
  return (
    <tr>
      <td class="wide">
        <strong>{name}</strong>
      </td>
      <td>
        {permissions.length === 0 && <small>{name === "root" ? "Everything" : "None"}</small>}
        {permissions.map((permission) => (
          <div class="row removable">
            <Grant permission={permission} />
            <Action
              verb="Revoke"
              label="×"
              title={`Revoke ${showBase64(permission.key)} from ${name}`}
              danger
              submit={() => revoke(permission)}
            />
          </div>
        ))}
      </td>
      <td class="number">
        <Action verb="Grant" title={`Grant a permission to ${name}`} submit={grant}>
          <label>
            Key prefix
            <input name="prefix" class="mono" placeholder="Empty for all keys" />
          </label>
          <label>
            Access
            <select name="permType">
              {Object.entries(ACCESS).map(([type, text]) => (
                <option value={type}>{text}</option>
              ))}
            </select>
          </label>
        </Action>{" "}
        <Action verb="Delete" title={`Delete role ${name}`} danger submit={() => change("RoleDelete", { role: name })} />
      </td>
    </tr>
  );
}

export function Users() {
  const { api } = useApp();
  const all = useLoad(() => readAll(api), [], 30_000);
  const change: Change = (method, request) => api.etcd(`Auth/${method}`, request).then(all.reload);
  const nameField = (
    <label>
      Name
      <input name="name" autocomplete="off" required />
    </label>
  );
  const addRole = (
    <Action verb="Add role" title="Add role" submit={(fields) => change("RoleAdd", fields)}>
      {nameField}
    </Action>
  );
  const addUser = (
    <Action verb="Add user" title="Add user" submit={(fields) => change("UserAdd", fields)}>
      {nameField}
      <label>
        Password
        <input name="password" type="password" autocomplete="new-password" required />
      </label>
    </Action>
  );
  const tables = ({ enabled, users, roles }: Awaited<ReturnType<typeof readAll>>) => (
    <>
      {!enabled && (
        <Notice tone="warn" title="Authentication is disabled">
          Every client has full access. Add the user root, then run <code>lockstep auth enable</code>.
        </Notice>
      )}
      <Card title="Users" actions={addUser}>
        {users.length === 0 ? (
          <Empty title="No users" />
        ) : (
          <Table columns={["Name", "Roles", ""]}>
            {users.map((user) => (
              <UserRow key={user.name} user={user} known={roles} change={change} />
            ))}
          </Table>
        )}
      </Card>
      <Card title="Roles" actions={addRole}>
        {roles.length === 0 ? (
          <Empty title="No roles" />
        ) : (
          <Table columns={["Name", "Permissions", ""]}>
            {roles.map((role) => (
              <RoleRow key={role.name} role={role} change={change} />
            ))}
          </Table>
        )}
      </Card>
    </>
  );
  return (
    <>
      <Await value={all}>{tables}</Await>
      {hasStatus(all.error, 403) && <OwnPermissions />}
    </>
  );
}
