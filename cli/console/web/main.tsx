// The entry point: logs in, then shows the shell.
import { render } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { logIn, mainApi, savedToken, type Session } from "./api";
import { useEvent } from "./hooks";
import { Shell } from "./shell";
import { Dialog, Form, Notice } from "./widgets";
import "./style.css";

function Login({ reason, onDone }: { reason: string; onDone(): Promise<void> }) {
  return (
    <Form verb="Log in" submit={({ name, password }) => logIn({ name, password }).then(onDone)}>
      {reason && (
        <Notice tone="warn" title="Please log in">
          {reason.endsWith("user name is empty") ? "This cluster has authentication enabled." : reason}
        </Notice>
      )}
      <label>
        User
        <input name="name" autocomplete="username" autofocus required />
      </label>
      <label>
        Password
        <input name="password" type="password" autocomplete="current-password" required />
      </label>
      {location.protocol === "http:" && (
        <p class="muted">
          Or open the link that <code>lockstep ui</code> printed when it started.
        </p>
      )}
    </Form>
  );
}

function App() {
  const [session, setSession] = useState<Session>();
  const [loginReason, setLoginReason] = useState<string>();
  const hasLink = () => location.hash.startsWith("#token=");

  async function enter() {
    try {
      if (hasLink()) {
        const link = location.hash.slice("#token=".length);
        location.replace("#/");
        await logIn({ link });
      }
      setSession(savedToken() ? await mainApi.call<Session>("session") : undefined);
      setLoginReason(savedToken() ? undefined : "");
    } catch (error) {
      setLoginReason((error as Error).message);
    }
  }

  async function logOut() {
    await mainApi.call("logout").catch(() => {}); // the session may have ended already
    localStorage.removeItem("session");
    await enter();
  }

  useLayoutEffect(() => void enter(), []);
  useEvent("hashchange", () => hasLink() && enter());
  useEvent<StorageEvent>("storage", ({ key }) => key === "session" && enter());
  useEvent<CustomEvent<Error>>("unauthenticated", ({ detail }) => setLoginReason(detail.message));

  const login = loginReason !== undefined && <Login reason={loginReason} onDone={enter} />;
  if (!session)
    return (
      login && (
        <main class="card login">
          <h1 class="brand">
            <img src="icon.svg" alt="" />
            Lockstep
          </h1>
          {login}
        </main>
      )
    );
  // The page stays behind the dialog, so an expired session loses no edit.
  return (
    <>
      <Shell key={session.user} session={session} onLogOut={logOut} />
      {login && (
        <Dialog title="Log in" onClose={() => setLoginReason(undefined)}>
          {login}
        </Dialog>
      )}
    </>
  );
}

document.documentElement.dataset.theme = localStorage.getItem("theme") ?? "";
render(<App />, document.body);
