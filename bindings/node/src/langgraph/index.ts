// lockstep-docs/langgraph. docs/agent-frameworks.md of Lockstep is the manual.
// This folder is built both as CommonJS and as ES modules, so that it uses the same copy of LangGraph's classes as the program.
export { LockstepSaver, type LockstepSaverOptions } from "./saver.js";
export { LockstepStore, type LockstepIndexConfig } from "./store.js";
