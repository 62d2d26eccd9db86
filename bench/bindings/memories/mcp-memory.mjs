import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StdioClientTransport } from "@modelcontextprotocol/sdk/client/stdio.js";

const client = new Client({ name: "bench", version: "1" });
await client.connect(new StdioClientTransport({ command: "mcp-server-memory", env: { MEMORY_FILE_PATH: `${process.cwd()}/memory.jsonl` } }));
const call = async (name, input) => (await client.callTool({ name, arguments: input })).structuredContent;
export const remember = (text) => call("create_entities", { entities: [{ name: text, entityType: "ann", observations: [] }] });
export const recall = async (word) => (await call("search_nodes", { query: word })).entities.slice(0, 5).map((entity) => entity.name);
export const close = () => client.close();
