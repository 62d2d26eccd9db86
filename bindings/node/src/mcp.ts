#!/usr/bin/env node
// The command lockstep-docs-mcp. docs/mcp.md of Lockstep has its flags.
import { spawn } from "node:child_process";
import { constants } from "node:os";
import { join } from "node:path";

const server = spawn(join(__dirname, "lockstep-docs-mcp"), process.argv.slice(2), { stdio: "inherit" });
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => server.kill(signal));
server.on("exit", (code, signal) => process.exit(signal ? 128 + constants.signals[signal] : (code ?? 1)));
server.on("error", (error) => {
  console.error(`${error.message}; install the package with npm, on a file system that allows programs`);
  process.exit(1);
});
